/** The clauses of docs/reference/rules.md that a violation can name. A test checks that they are in that document. */
export const clauseIds = [
  'C3', 'C4',
  'U3', 'U6', 'U7', 'U8', 'U11', 'U12', 'U13', 'U14', 'U15', 'U16', 'U17', 'U18', 'U19', 'U20', 'U21',
  'D4',
  'S1', 'S2', 'S3',
  'W1', 'W2', 'W3', 'W4',
  'P1', 'P2', 'P3', 'P4', 'P5',
] as const; // oxfmt-ignore

/** The number of a clause in docs/reference/rules.md, such as `U15`. Each rule implements one or more. */
export type SpecClauseId = (typeof clauseIds)[number];

/** The clause of `staleRenewTime: Deny`. Neither waiting nor a release of the lock ends its rejections. */
export const lastingStaleClause = 'S3' satisfies SpecClauseId;
