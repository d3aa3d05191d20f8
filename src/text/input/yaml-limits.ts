/** Parses YAML within limits, because the syntax tree takes a hundred times the memory of its text, and is built by recursion. */
import { Composer, CST, Lexer, Parser, type Document } from 'yaml';

/** LIMIT: a typical policy has 100. The tree of this many takes about 900 MiB, and at most twice that. */
export const yamlTokensMax = 3_000_000;
/** LIMIT: each document takes about 2 KiB, even an empty one. */
export const yamlDocumentsMax = 100_000;
/** LIMIT: the parser runs out of stack at about four times this depth. The deepest CustomResourceDefinitions have a fifth of it. */
export const yamlDepthMax = 200;

/** LIMIT: many errors in a file usually have one cause, and the first few show it. */
export const yamlFaultsMax = 20;

/** The parser's options. Its check for duplicate keys takes minutes for a megabyte of keys, so those are detected later. */
const options = { prettyErrors: false, uniqueKeys: false, schema: 'core', merge: false } as const;

/** What the lexer yields besides the pieces of the text. */
const markers: ReadonlySet<string> = new Set([CST.DOCUMENT, CST.FLOW_END, CST.SCALAR]);

/**
 * Counts the tokens of a long text, which takes far less time than parsing it, and no memory.
 * @throws Error if there are too many
 */
export function requireFewTokens(text: string): void {
  if (text.length <= yamlTokensMax) return;
  let tokens = 0;
  for (const lexeme of new Lexer().lex(text)) {
    if (!markers.has(lexeme)) tokens += 1;
    if (tokens > yamlTokensMax)
      throw overLimit(yamlTokensMax, 'tokens (words, signs, gaps and line ends); split it');
  }
}

/** @throws Error if maps and lists are nested too deeply */
export function requireShallow(depth: number): void {
  if (depth > yamlDepthMax) throw overLimit(yamlDepthMax, 'levels of maps and lists within each other');
}

export function overLimit(limit: number, what: string): Error {
  return new Error(`the file has more than ${limit.toLocaleString('en-US')} ${what}`);
}

type ErrorHandler = (source: unknown, code: string, message: string, isWarning?: boolean) => void;

/** Parses the parts of one file, and counts their documents and errors together. */
export class LimitedYamlParser {
  #documents = 0;
  #errors = 0;

  /** @throws Error as soon as the file is over a limit */
  parse(text: string): readonly Document[] {
    return [...this.#newComposer().compose(this.#tokensOf(text))];
  }

  /**
   * Makes a composer that keeps only the first errors, and no warnings. Each takes a KiB, and every character can be one. The library has
   * no option for that, so this replaces its private handler.
   */
  #newComposer(): Composer {
    const composer = new Composer(options);
    const report = Reflect.get(composer, 'onError') as ErrorHandler;
    const onError: ErrorHandler = (source, code, message, isWarning) => {
      if (isWarning !== true && this.#hasRoomForError()) report(source, code, message);
    };
    return Object.assign<Composer, object>(composer, { onError });
  }

  #hasRoomForError(): boolean {
    this.#errors += 1;
    return this.#errors <= yamlFaultsMax;
  }

  *#tokensOf(text: string): Generator<CST.Token> {
    const parser = new Parser();
    for (const lexeme of new Lexer().lex(text)) {
      yield* this.#counted(parser.next(lexeme));
      // Besides the maps and lists, the stack has the document and a scalar.
      requireShallow(parser.stack.length - 2);
    }
    yield* this.#counted(parser.end());
  }

  *#counted(tokens: Iterable<CST.Token>): Generator<CST.Token> {
    for (const token of tokens) {
      if (token.type === 'document') this.#documents += 1;
      if (this.#documents > yamlDocumentsMax) throw overLimit(yamlDocumentsMax, 'documents; split it');
      if (token.type !== 'error' || this.#hasRoomForError()) yield token;
    }
  }
}
