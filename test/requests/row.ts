import type { Facts, SceneName } from './scenes.ts';

export type RowOptions = {
  /** The request changes its scene, which must be rebuilt before the next one. */
  readonly consumes?: true;
  /** How often one transaction repeats the operation or condition. Defaults to 1. */
  readonly copies?: number;
  /** The refusal that the request gets even when it comes alone, or `unanswered` if it waits. */
  readonly refusal?: string;
  /** Shortens the deadline of a request that would wait for ever. */
  readonly deadlineMs?: number;
  /** The response does not end by itself. */
  readonly isEndless?: true;
  /** Why the campaign does not send the request. */
  readonly exemption?: string;
  /** The title of a row that causes at least the same work, and is sent instead. */
  readonly coveredBy?: string;
};

/** The most expensive legal input of a request, and the part of the state that it works on. */
export type Load<Input> = RowOptions & {
  readonly scene: SceneName;
  readonly input: (facts: Facts) => Input;
};

export type Row<Input> =
  Load<Input> | (RowOptions & ({ readonly exemption: string } | { readonly coveredBy: string }));

export const load = <Input>(
  scene: SceneName,
  input: NoInfer<Input> | ((facts: Facts) => NoInfer<Input>),
  options: RowOptions = {},
): Load<Input> => ({
  scene,
  input: typeof input === 'function' ? (input as (facts: Facts) => Input) : () => input,
  ...options,
});

export const coveredBy = (name: string) => ({ coveredBy: name });

export const consumes = { consumes: true } as const;
export const isEndless = { isEndless: true } as const;
export const constant = { exemption: 'its work is constant, or bounded by a small limit' };
export const serversOnly = { exemption: 'only a server may send it' };
export const reconfigures = { exemption: 'its purpose is to change the leader or the members' };

/** Gives several names, separated by commas, the same row. */
export const each = <Value>(names: string, row: Value): Record<string, Value> =>
  Object.fromEntries(names.split(/,\s*/).map(name => [name, row]));
