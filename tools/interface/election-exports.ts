/** The exports of `lockwarden/election`, with the members of each class and type. Their types are checked by test/packed. */
import { SymbolFlags, type Symbol } from 'typescript/sync';

import type { Source } from './source.ts';

/** `Elector`, `Elector.run`, `ElectorOptions.metrics?`. */
export function electionExports({ program, checker }: Source, path: string): readonly string[] {
  const file = program.getSourceFile(path);
  const module = file === undefined ? undefined : checker.getSymbolAtLocation(file);
  if (module === undefined) throw new Error(`${path} is no module`);
  return checker.getExportsOfModule(module).flatMap((each) => {
    const isAlias = (each.flags & SymbolFlags.Alias) !== 0;
    const symbol = isAlias ? checker.getAliasedSymbol(each) : each;
    const hasType = (symbol.flags & (SymbolFlags.Class | SymbolFlags.Interface)) !== 0;
    const members = hasType ? checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol)) : [];
    return [each.name, ...members.filter(isPublic).map((member) => `${each.name}.${nameOf(member)}`)];
  });
}

function isPublic({ name }: Symbol): boolean {
  return !name.startsWith('#') && !name.startsWith('__#');
}

function nameOf({ name, flags }: Symbol): string {
  return `${name}${(flags & SymbolFlags.Optional) === 0 ? '' : '?'}`;
}
