/** Converts parsed YAML to values in one pass. The library's own conversion searches the document again for every alias. */
import { isAlias, isMap, isScalar, isSeq, type Alias, type Node, type Scalar, type YAMLMap } from 'yaml';
import { isObject } from '../../core/locks/json.ts';
import { parseYamlScalarLikeKubectl } from './kubectl-scalars.ts';

/** The rules for scalars without quotes and for `<<`: kubectl's, or those of YAML 1.2. */
export type YamlDialect = 'kubectl' | 'yaml-1.2';

/** LIMIT: kubectl lets aliases add at most 1.2 million values. More is an attack or a mistake. */
const aliasedMax = 1_200_000;
/** LIMIT: a long text counts as several values, so that aliases cannot multiply it without bound. */
const charactersPerValue = 64;

interface Anchored {
  readonly node: Node;
  /** The value of the anchored node; null until that node has been converted. */
  result: { readonly value: unknown; readonly size: number } | null;
}

/** Converts the documents of one file. */
export class YamlToValueConverter {
  /** The node that each alias refers to. */
  readonly targets = new Map<Alias, Node>();
  readonly #dialect: YamlDialect;
  readonly #anchors = new Map<string, Anchored>();
  #errors: [node: unknown, message: string][] = [];
  /** Counts the values so far, with aliases expanded, and those among them that aliases have added. */
  #size = 0;
  #aliased = 0;

  constructor(dialect: YamlDialect) {
    this.#dialect = dialect;
  }

  /** Converts one document. Its errors are duplicate keys and wrong aliases. @throws Error if aliases expand too far */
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
    let value: unknown;
    if (isScalar(node)) value = this.#scalarOf(node);
    else value = isMap(node) ? this.#objectOf(node) : node.items.map((item) => this.#valueOf(item));
    anchored.result = { value, size: this.#size - before };
    return value;
  }

  #scalarOf({ value, source = '', type, tag }: Scalar): unknown {
    this.#size += Math.floor(source.length / charactersPerValue);
    return this.#dialect === 'kubectl' && type === 'PLAIN' && tag === undefined
      ? parseYamlScalarLikeKubectl(source)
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
    if (this.#aliased > aliasedMax)
      throw new Error('excessive alias count indicates a resource exhaustion attack');
    return anchored.result.value;
  }

  #objectOf({ items }: YAMLMap): object {
    const fields = new Map<string, unknown>();
    const own = new Set<string>();
    for (const pair of items) {
      const [key, value] = [this.#valueOf(pair.key), this.#valueOf(pair.value)];
      if (key === '<<' && isScalar(pair.key) && pair.key.type === 'PLAIN') {
        // kubectl lets merged fields replace those before them.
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

  /** The fields of a map or a list of maps. Those of the first map come last, because they win. */
  #merged(key: Scalar, value: unknown): readonly [string, unknown][] {
    const maps: readonly unknown[] = Array.isArray(value) ? value : [value];
    if (maps.every(isObject)) return maps.toReversed().flatMap((map) => Object.entries(map));
    this.#errors.push([key, '`<<` takes a map, or a list of maps']);
    return [];
  }
}
