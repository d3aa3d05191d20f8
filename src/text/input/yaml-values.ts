/** Converts a YAML syntax tree to values in one pass. The `yaml` library would search the document again for every alias. */
import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  type Alias,
  type Node,
  type Scalar,
  type YAMLMap,
  type YAMLSeq,
} from 'yaml';
import { isObject } from '../../general/json.ts';
import { parseKubectlScalar } from './kubectl-scalars.ts';
import { overLimit, requireShallow } from './yaml-limits.ts';

/** How unquoted scalars such as `yes`, and the merge key `<<`, are read. */
export type YamlDialect = 'kubectl' | 'yaml-1.2';

/** LIMIT: aliases may add this many values to a file, as in kubectl. More is a "billion laughs" attack or a mistake. */
export const aliasedMax = 1_200_000;
/** LIMIT: a string counts as one more value per this many characters, so that aliases cannot multiply it without bound. */
const charactersPerValue = 64;

interface Anchored {
  readonly node: Node;
  /** The node's value, with the number of values and of levels in it. Null while the node is being converted. */
  result: { readonly value: unknown; readonly size: number; readonly levels: number } | null;
}

/** Converts the documents of one file to values, and limits how much their aliases may add. */
export class YamlConverter {
  /** The node to which each alias refers, so that errors can be located through aliases. */
  readonly targets = new Map<Alias, Node>();
  readonly #dialect: YamlDialect;
  readonly #anchors = new Map<string, Anchored>();
  #errors: [node: unknown, message: string][] = [];
  /** `#size` counts the values so far, with aliases expanded. `#aliased` counts those that aliases have added. */
  #size = 0;
  #aliased = 0;
  /** How many maps and lists are around the current node, and the most that were around a value within it, with aliases expanded. */
  #depth = 0;
  #deepest = 0;

  constructor(dialect: YamlDialect) {
    this.#dialect = dialect;
  }

  /**
   * Converts one document. The errors are duplicate keys, invalid aliases and invalid merges.
   * @throws Error if aliases expand too far or too deep
   */
  convert(contents: unknown): { value: unknown; errors: readonly [node: unknown, message: string][] } {
    this.#anchors.clear();
    this.#errors = [];
    return { value: this.#valueOf(contents), errors: this.#errors };
  }

  #valueOf(node: unknown): unknown {
    if (isAlias(node)) return this.#follow(node);
    if (!isScalar(node) && !isSeq(node) && !isMap(node)) return null;
    const anchored: Anchored = { node, result: null };
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, anchored);
    const before = this.#size;
    this.#size += 1;
    const { value, levels } = isScalar(node)
      ? { value: this.#scalarOf(node), levels: 0 }
      : this.#collectionOf(node);
    anchored.result = { value, size: this.#size - before, levels };
    return value;
  }

  #collectionOf(node: YAMLMap | YAMLSeq): { readonly value: unknown; readonly levels: number } {
    const deepestBefore = this.#deepest;
    this.#depth += 1;
    this.#deepest = this.#depth;
    const value = isMap(node) ? this.#objectOf(node) : node.items.map((item) => this.#valueOf(item));
    requireShallow(this.#deepest);
    this.#depth -= 1;
    const levels = this.#deepest - this.#depth;
    this.#deepest = Math.max(this.#deepest, deepestBefore);
    return { value, levels };
  }

  #scalarOf({ value, source = '', type, tag }: Scalar): unknown {
    this.#size += Math.floor(source.length / charactersPerValue);
    return this.#dialect === 'kubectl' && type === 'PLAIN' && tag === undefined
      ? parseKubectlScalar(source)
      : value;
  }

  #follow(alias: Alias): unknown {
    const anchored = this.#anchors.get(alias.source);
    if (anchored?.result == null) {
      const anchor = `anchor \`&${alias.source}\``;
      this.#errors.push([
        alias,
        anchored ? `the ${anchor} contains itself` : `there is no ${anchor} before it`,
      ]);
      return {};
    }
    this.targets.set(alias, anchored.node);
    this.#size += anchored.result.size;
    this.#aliased += anchored.result.size;
    this.#deepest = Math.max(this.#deepest, this.#depth + anchored.result.levels);
    if (this.#aliased > aliasedMax)
      throw overLimit(aliasedMax, 'values that come from aliases; use fewer of them');
    return anchored.result.value;
  }

  #objectOf({ items }: YAMLMap): object {
    const fields = new Map<string, unknown>();
    const own = new Set<string>();
    for (const pair of items) {
      const key = this.#valueOf(pair.key);
      const value = this.#valueOf(pair.value);
      if (key === '<<' && isScalar(pair.key) && pair.key.type === 'PLAIN') {
        // In kubectl, a merge key overrides earlier fields. In standard YAML, the map's own fields win.
        for (const [name, each] of this.#merged(pair.key, value))
          if (this.#dialect === 'kubectl' || !own.has(name)) fields.set(name, each);
        continue;
      }
      const name = typeof key === 'string' ? key : JSON.stringify(key);
      if (own.has(name)) this.#errors.push([pair.key, `the key \`${name}\` stands twice`]);
      own.add(name);
      fields.set(name, value);
    }
    return Object.fromEntries(fields);
  }

  /** The fields that a merge key `<<` brings in. Those of the first map come last, because they override those of later maps. */
  #merged(key: Scalar, value: unknown): readonly [string, unknown][] {
    const maps: readonly unknown[] = Array.isArray(value) ? value : [value];
    if (maps.every(isObject)) return maps.toReversed().flatMap((map) => Object.entries(map));
    this.#errors.push([key, '`<<` takes a map, or a list of maps']);
    return [];
  }
}
