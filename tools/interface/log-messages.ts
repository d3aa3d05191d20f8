/**
 * Every message of the log, with the keys of its lines. A message often reaches the log through parameters and options of other
 * functions (`retry('API server not reached', …)`), so it is followed from there back to the literal.
 */
import * as ts from 'typescript/ast';
import { SymbolFlags, type Checker, type Program } from 'typescript/sync';

import { visit, type Source } from './source.ts';

const levels: readonly string[] = ['debug', 'info', 'warn', 'error'];

/** Message to keys. Keys that are only known when the program runs are missing. */
export function logMessages({ program, checker }: Source): ReadonlyMap<string, ReadonlySet<string>> {
  const sources = new Sources(program, checker);
  const found = new Map<string, Set<string>>();
  visit(program, (node) => {
    const [fields, message] = ts.isCallExpression(node) && isLogCall(node) ? node.arguments : [];
    if (fields === undefined || message === undefined) return;
    const type = checker.getTypeAtLocation(fields);
    const keys = (type.isUnionType() ? type.getTypes() : [type]).flatMap((each) =>
      checker.getPropertiesOfType(each),
    );
    for (const text of sources.textsOf(message)) {
      const known = found.get(text) ?? new Set();
      found.set(text, known);
      for (const { name } of keys) known.add(name);
    }
  });
  return found;
}

/** `log.warn(…)`, `this.#options.logger.warn(…)` or `log[level](…)`. */
function isLogCall({ expression }: ts.CallExpression): boolean {
  if (ts.isElementAccessExpression(expression)) return /\blog(ger)?$/.test(expression.expression.getText());
  return (
    ts.isPropertyAccessExpression(expression) &&
    levels.includes(expression.name.text) &&
    /\blog(ger)?$/i.test(expression.expression.getText())
  );
}

/** Traces the values of parameters, properties and variables. It finds candidates by name, then checks their declarations. */
class Sources {
  readonly #checker: Checker;
  readonly #calls = new Named<ts.CallExpression | ts.NewExpression>();
  readonly #properties = new Named<ts.PropertyAssignment | ts.ShorthandPropertyAssignment>();
  readonly #assignments = new Named<ts.BinaryExpression>();

  constructor(program: Program, checker: Checker) {
    this.#checker = checker;
    visit(program, (node) => {
      if (ts.isCallExpression(node) || ts.isNewExpression(node)) {
        this.#calls.add(
          ts.isPropertyAccessExpression(node.expression) ? node.expression.name : node.expression,
          node,
        );
      } else if (ts.isPropertyAssignment(node) || ts.isShorthandPropertyAssignment(node)) {
        this.#properties.add(node.name, node);
      } else if (ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.EqualsToken) {
        this.#assignments.add(node.left, node);
      }
    });
  }

  /** The string literals that an expression can evaluate to. */
  textsOf(expression: ts.Node, seen: ReadonlySet<ts.Node> = new Set()): readonly string[] {
    const type = this.#checker.getTypeAtLocation(expression);
    const types = type.isUnionType() ? type.getTypes() : [type];
    const texts = types.flatMap((each) => (each.isStringLiteralType() ? [each.value] : []));
    if (texts.length > 0) return texts;
    const origin = this.#declarationOf(expression);
    if (origin === undefined || seen.has(origin)) return [];
    return this.#valuesOf(origin).flatMap((each) => this.textsOf(each, new Set([...seen, origin])));
  }

  #valuesOf(origin: ts.Declaration): readonly ts.Node[] {
    if (ts.isParameterDeclaration(origin)) return this.#argumentsFor(origin);
    if (ts.isPropertySignatureDeclaration(origin)) return this.#valuesOfProperty(origin);
    if (!ts.isVariableDeclaration(origin)) return [];
    const { name, initializer } = origin;
    const assigned = this.#assignments.get(name).map(({ right }) => right);
    if (initializer === undefined) return assigned;
    // A table, such as the messages for each enforcement.
    if (!ts.isObjectLiteralExpression(initializer)) return [initializer, ...assigned];
    return initializer.properties.flatMap((each) =>
      ts.isPropertyAssignment(each) ? [each.initializer] : [],
    );
  }

  #argumentsFor(parameter: ts.ParameterDeclaration): readonly ts.Node[] {
    const { parent } = parameter;
    if (!ts.isSignatureDeclaration(parent)) return [];
    const index = parent.parameters.indexOf(parameter);
    const named =
      ts.isClassLikeDeclaration(parent.parent) && ts.isConstructorDeclaration(parent)
        ? parent.parent
        : parent;
    return this.#calls
      .get(ts.getNameOfDeclaration(named))
      .filter((call) => this.#checker.getResolvedSignature(call).declaration?.resolve() === parent)
      .flatMap((call) => call.arguments?.[index] ?? []);
  }

  #valuesOfProperty(property: ts.PropertySignatureDeclaration): readonly ts.Node[] {
    const isIt = ({ parent, name }: ts.PropertyAssignment | ts.ShorthandPropertyAssignment): boolean =>
      ts.isObjectLiteralExpression(parent) &&
      this.#checker.getContextualType(parent)?.getProperty(name.getText())?.valueDeclaration?.resolve() ===
        property;
    return this.#properties
      .get(property.name)
      .filter(isIt)
      .map((each) => (ts.isPropertyAssignment(each) ? each.initializer : each.name));
  }

  /** The parameter, property or variable whose value an expression is. */
  #declarationOf(expression: ts.Node): ts.Declaration | undefined {
    const of = ts.isElementAccessExpression(expression) ? expression.expression : expression;
    let symbol = ts.isShorthandPropertyAssignment(of.parent)
      ? this.#checker.getShorthandAssignmentValueSymbol(of.parent)
      : this.#checker.getSymbolAtLocation(of);
    if (symbol !== undefined && (symbol.flags & SymbolFlags.Alias) !== 0) {
      symbol = this.#checker.getAliasedSymbol(symbol);
    }
    const declaration = symbol?.valueDeclaration?.resolve();
    if (declaration === undefined || !ts.isBindingElement(declaration)) return declaration;
    // `const { message } = this.#options`
    const name = (declaration.propertyName ?? declaration.name)?.getText() ?? '';
    return this.#checker.getTypeAtLocation(declaration.parent).getProperty(name)?.valueDeclaration?.resolve();
  }
}

/** Nodes by the text of their names. */
class Named<T extends ts.Node> {
  readonly #nodes = new Map<string, T[]>();

  add(name: ts.Node, node: T): void {
    const nodes = this.#nodes.get(name.getText()) ?? [];
    this.#nodes.set(name.getText(), nodes);
    nodes.push(node);
  }

  get(name: ts.Node | undefined): readonly T[] {
    return name === undefined ? [] : (this.#nodes.get(name.getText()) ?? []);
  }
}
