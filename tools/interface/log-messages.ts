/**
 * Every message of the log, with the keys of its lines. A message often reaches the log through parameters and options of other
 * functions (`retry('API server not reached', …)`), so it is followed from there back to the literal.
 */
import ts from 'typescript';

import { visit } from './source.ts';

const levels: readonly string[] = ['debug', 'info', 'warn', 'error'];

/** Message to keys. Keys that are only known when the program runs are missing. */
export function logMessages(program: ts.Program): ReadonlyMap<string, ReadonlySet<string>> {
  const checker = program.getTypeChecker();
  const sources = new Sources(program);
  const found = new Map<string, Set<string>>();
  visit(program, (node) => {
    const [fields, message] = ts.isCallExpression(node) && isLogCall(node) ? node.arguments : [];
    if (fields === undefined || message === undefined) return;
    const type = checker.getTypeAtLocation(fields);
    const keys = (type.isUnion() ? type.types : [type]).flatMap((each) => checker.getPropertiesOfType(each));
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
  readonly #checker: ts.TypeChecker;
  readonly #calls = new Named<ts.CallExpression | ts.NewExpression>();
  readonly #properties = new Named<ts.PropertyAssignment | ts.ShorthandPropertyAssignment>();
  readonly #assignments = new Named<ts.BinaryExpression>();

  constructor(program: ts.Program) {
    this.#checker = program.getTypeChecker();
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
  textsOf(expression: ts.Expression, seen: ReadonlySet<ts.Node> = new Set()): readonly string[] {
    const type = this.#checker.getTypeAtLocation(expression);
    const types = type.isUnion() ? type.types : [type];
    const texts = types.flatMap((each) => (each.isStringLiteral() ? [each.value] : []));
    if (texts.length > 0) return texts;
    const origin = this.#declarationOf(expression);
    if (origin === undefined || seen.has(origin)) return [];
    return this.#valuesOf(origin).flatMap((each) => this.textsOf(each, new Set([...seen, origin])));
  }

  #valuesOf(origin: ts.Declaration): readonly ts.Expression[] {
    if (ts.isParameter(origin)) return this.#argumentsFor(origin);
    if (ts.isPropertySignature(origin)) return this.#valuesOfProperty(origin);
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

  #argumentsFor(parameter: ts.ParameterDeclaration): readonly ts.Expression[] {
    const { parent } = parameter;
    const index = parent.parameters.indexOf(parameter);
    const named = ts.isConstructorDeclaration(parent) ? parent.parent : parent;
    return this.#calls
      .get(named.name)
      .filter((call) => this.#checker.getResolvedSignature(call)?.declaration === parent)
      .flatMap((call) => call.arguments?.[index] ?? []);
  }

  #valuesOfProperty(property: ts.PropertySignature): readonly ts.Expression[] {
    const isIt = ({ parent, name }: ts.PropertyAssignment | ts.ShorthandPropertyAssignment): boolean =>
      this.#checker.getContextualType(parent)?.getProperty(name.getText())?.valueDeclaration === property;
    return this.#properties
      .get(property.name)
      .filter(isIt)
      .map((each) => (ts.isPropertyAssignment(each) ? each.initializer : each.name));
  }

  /** The parameter, property or variable whose value an expression is. */
  #declarationOf(expression: ts.Expression): ts.Declaration | undefined {
    const of = ts.isElementAccessExpression(expression) ? expression.expression : expression;
    let symbol = ts.isShorthandPropertyAssignment(of.parent)
      ? this.#checker.getShorthandAssignmentValueSymbol(of.parent)
      : this.#checker.getSymbolAtLocation(of);
    if (symbol !== undefined && (symbol.flags & ts.SymbolFlags.Alias) !== 0) {
      symbol = this.#checker.getAliasedSymbol(symbol);
    }
    const declaration = symbol?.valueDeclaration;
    if (declaration === undefined || !ts.isBindingElement(declaration)) return declaration;
    // `const { message } = this.#options`
    const name = (declaration.propertyName ?? declaration.name).getText();
    return this.#checker.getTypeAtLocation(declaration.parent).getProperty(name)?.valueDeclaration;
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
