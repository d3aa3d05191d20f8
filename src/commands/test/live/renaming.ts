/** Translates between the namespaces that a suite names and those in which a test plays, wherever such a name can occur. */

/** A CEL string, which stays as it is, or a variable that contains the name of a namespace. */
const stringOrVariable =
  /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\b(lock\.namespace|requester\.(?:username|serviceAccount|groups))\b/g;

export class Renaming {
  readonly #staged: ReadonlyMap<string, string>;
  /** The CEL calls that put the suite's names back into a string, and into a list of strings. */
  readonly #inString: string;
  readonly #inList: string;

  /** @param staged the new name of each namespace. No new name may contain another. */
  constructor(staged: ReadonlyMap<string, string>) {
    this.#staged = staged;
    this.#inString = [...staged].map(([named, name]) => `.split("${name}").join("${named}")`).join('');
    this.#inList = `.map(group, group${this.#inString})`;
  }

  namespace(named: string): string {
    return this.#staged.get(named) ?? named;
  }

  /** Translates `NAMESPACE/NAME`. */
  account(account: string): string {
    return account.replace(/^[^/]+(?=\/)/, (named) => this.namespace(named));
  }

  /** Translates the user name or the group of a ServiceAccount. */
  subject(subject: string): string {
    return subject.replace(/(?<=^system:serviceaccounts?:)[^:]+/, (named) => this.namespace(named));
  }

  /**
   * Lets a CEL expression see the suite's names. Its strings cannot be translated instead: `"shop"` may as well be the name of a lock, and
   * `"prod-"` is only part of a name.
   */
  expression(expression: string): string {
    return expression.replaceAll(stringOrVariable, (text, variable?: string) => {
      if (variable === undefined) return text;
      return text + (variable === 'requester.groups' ? this.#inList : this.#inString);
    });
  }

  restore(text: string): string {
    const plain = text.replaceAll(this.#inList, '').replaceAll(this.#inString, '');
    return [...this.#staged].reduce((result, [named, name]) => result.replaceAll(name, named), plain);
  }
}
