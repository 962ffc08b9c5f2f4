/** A named check that both the unit tests and the mutation runner use. */
export type Demand = { readonly title: string; readonly holds: () => boolean };

export const unmetOf = (demands: readonly Demand[]): string[] =>
  demands.filter(({ holds }) => !holds()).map(({ title }) => title);
