/** Reads a container's settings, which are its flags and variables. Pure. */
import type { Container } from '../../../kube-client/objects.ts';

/** A flag or an environment variable. */
export interface ContainerSetting {
  readonly name: string;
  readonly value: string;
  /**
   * Where a flag's value is in `command` or `args`. `path` is for JSON Patch, and `offset` is needed because one element may be a whole
   * shell script.
   */
  readonly word?: { readonly path: string; readonly text: string; readonly offset: number };
}

/** Parses the flags in a container's `command` and `args`, including those inside a shell script. */
export function containerFlags(container: Container | null | undefined): readonly ContainerSetting[] {
  const words = (['command', 'args'] as const).flatMap((list) =>
    (container?.[list] ?? []).map((text, index) => ({ path: `${list}/${index}`, text })),
  );
  return words.flatMap((word, index) =>
    [...word.text.matchAll(/(?<!\S)(--?[a-zA-Z][\w.-]*)(?:(?:=| +(?!-))["']?([^\s"';]*))?/dg)].map(
      (match) => {
        const [, name = '', value] = match;
        if (value !== undefined)
          return { name, value, word: { ...word, offset: match.indices?.[2]?.[0] ?? 0 } };
        const next = words[index + 1];
        const hasValue = name === word.text && next !== undefined && !next.text.startsWith('-');
        return hasValue ? { name, value: next.text, word: { ...next, offset: 0 } } : { name, value: '' };
      },
    ),
  );
}

export function containerVariables(container: Container | null | undefined): readonly ContainerSetting[] {
  return container?.env?.map(({ name = '', value = '' }) => ({ name, value })) ?? [];
}
