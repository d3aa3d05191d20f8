import { expect, it } from 'vitest';
import { csvCellsOf } from '../../../../src/text/input/csv.ts';

it.each([
  ['a,"b,""c""",d', ',', ['a', 'b,"c"', 'd']],
  ['a, "b,c" ,d', ',', ['a', 'b,c', 'd']],
  ['a;"b";\r', ';', ['a', 'b', '']],
  ['a,"b\rc",d', ',', ['a', 'b\rc', 'd']],
  ['\ta\t\t"b"\t\tc\t', '\t', ['', 'a', '', 'b', '', 'c', '']],
  ['a\tI0101 "Lost" lock="b"\tc', '\t', ['a', 'I0101 "Lost" lock="b"', 'c']],
  ['a,"the first line of a message', ',', []],
])('splits %j', (line, delimiter, cells) => expect(csvCellsOf(line, delimiter)).toEqual(cells));
