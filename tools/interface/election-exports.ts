/** The exports of `lockwarden/election`, with the members of each class and type. Their types are checked by test/packed. */
import ts from 'typescript';

/** `Elector`, `Elector.run`, `ElectorOptions.metrics?`. */
export function electionExports(program: ts.Program, path: string): readonly string[] {
  const checker = program.getTypeChecker();
  const file = program.getSourceFile(path);
  const module = file === undefined ? undefined : checker.getSymbolAtLocation(file);
  if (module === undefined) throw new Error(`${path} is no module`);
  return checker.getExportsOfModule(module).flatMap((each) => {
    const isAlias = (each.flags & ts.SymbolFlags.Alias) !== 0;
    const symbol = isAlias ? checker.getAliasedSymbol(each) : each;
    const hasType = (symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface)) !== 0;
    const members = hasType ? checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol)) : [];
    return [each.name, ...members.filter(isPublic).map((member) => `${each.name}.${nameOf(member)}`)];
  });
}

function isPublic({ name }: ts.Symbol): boolean {
  return !name.startsWith('#') && !name.startsWith('__#');
}

function nameOf({ name, flags }: ts.Symbol): string {
  return `${name}${(flags & ts.SymbolFlags.Optional) === 0 ? '' : '?'}`;
}
