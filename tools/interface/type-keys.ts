/** The keys that a value of some type has in JSON, as paths such as `.locks[].holder`. */
import * as ts from 'typescript/ast';
import { TypeFlags, type Checker, type Symbol, type Type } from 'typescript/sync';

import { descendants } from './source.ts';

const scalar =
  TypeFlags.StringLike |
  TypeFlags.NumberLike |
  TypeFlags.BooleanLike |
  TypeFlags.Null |
  TypeFlags.Never |
  TypeFlags.VoidLike;

/**
 * Lists the keys below `path`. A union has the keys of all its members, and `*` stands for the keys of a dictionary.
 * @throws if a type hides its keys, as `object` and `any` do
 */
export function keysOf(
  checker: Checker,
  type: Type,
  path: string,
  outer: readonly Type[] = [],
): readonly string[] {
  if (outer.includes(type) || isScalar(type)) return [];
  const below = (inner: Type, at: string): readonly string[] => keysOf(checker, inner, at, [...outer, type]);
  if (type.isUnionType()) return type.getTypes().flatMap((each) => below(each, path));
  if (checker.isArrayLikeType(type) && !isHidden(type)) {
    return below(type.getNumberIndexType() ?? checker.getNeverType(), `${path}[]`);
  }
  // A value that is only passed on, such as a field of a Kubernetes object, may be anything.
  if (outer.length > 0 && (type.flags & TypeFlags.Unknown) !== 0) return [];
  if (isHidden(type))
    throw new Error(`${path} has the type ${checker.typeToString(type)}, which hides its keys`);
  const named = checker.getPropertiesOfType(type).flatMap((property) => {
    const types = typesOf(checker, property).filter(isPrinted);
    return types.map((each) => [`${path}.${property.name}`, each] as const);
  });
  const others = checker.getIndexInfosOfType(type).map((each) => [`${path}.*`, each.valueType] as const);
  return [...named, ...others].flatMap(([at, inner]) => [at, ...below(inner, at)]);
}

/** A branded string is an intersection. */
function isScalar(type: Type): boolean {
  return (type.flags & scalar) !== 0 || (type.isIntersectionType() && type.getTypes().some(isScalar));
}

function isHidden({ flags }: Type): boolean {
  return (flags & (TypeFlags.Any | TypeFlags.Unknown | TypeFlags.NonPrimitive)) !== 0;
}

/** JSON leaves out functions and `undefined`. */
function isPrinted(type: Type): boolean {
  if (type.isUnionType()) return type.getTypes().some(isPrinted);
  const isAbsent = (type.flags & (TypeFlags.Undefined | TypeFlags.Never)) !== 0;
  return !isAbsent && type.getCallSignatures().length === 0;
}

/** The type of a property. If that hides its keys, the types of the values which the declaring file gives it. */
function typesOf(checker: Checker, property: Symbol): readonly Type[] {
  const type = checker.getTypeOfSymbol(property);
  const { name, valueDeclaration } = property;
  const declaration = isHidden(type) ? valueDeclaration?.resolve() : undefined;
  if (declaration === undefined) return [type];
  const values = descendants(declaration.getSourceFile())
    .filter(ts.isPropertyAssignment)
    .filter((each) => each.name.getText() === name)
    .filter(
      ({ parent }) =>
        ts.isObjectLiteralExpression(parent) &&
        checker.getContextualType(parent)?.getProperty(name) === property,
    );
  return values.length === 0
    ? [type]
    : values.map(({ initializer }) => checker.getTypeAtLocation(initializer));
}
