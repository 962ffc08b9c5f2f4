import assert from 'node:assert/strict';
import type { Client } from '../../../src/sdk/client.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import type { FaultyEndpoint } from './faulty-endpoint.ts';

export type RowContext = {
  /** The client under test. Its first endpoint is `endpoint`. */
  readonly client: Client;
  /** A client that talks to the gateway directly, to prepare data and check effects. */
  readonly direct: Client;
  readonly gatewayUrl: string;
  readonly endpoint: FaultyEndpoint;
  /** Unique in the cluster. It suits keys, locks, queues and deployments. */
  readonly name: string;
  /** The client's time limit, for queues to use too. */
  readonly timeoutMs: number;
  /** Resolves with the first error that the client's `onRetry` receives. */
  readonly firstRetry: Promise<unknown>;
  readonly scope: TeardownScope;
};

/** The part of a row that runs after the endpoint has failed. */
export type Step =
  | { readonly type: 'read'; readonly call: () => Promise<unknown>; readonly expected: unknown }
  | {
      /** A `bulk` write is not sent again after an unknown outcome. */
      readonly type: 'write' | 'bulk';
      readonly call: () => Promise<unknown>;
      readonly isAppliedOnce: () => Promise<boolean>;
    }
  | {
      /** Work that no caller awaits, such as a renewal or an open stream. */
      readonly type: 'background';
      /** Checks that the work continues through the gateway. */
      readonly continues: () => Promise<void>;
      /** Checks how the failure is reported if there is no other endpoint. */
      readonly fails: () => Promise<void>;
    };

export type CallStep = Exclude<Step, { readonly type: 'background' }>;

/** Prepares a call while the endpoint still works. */
export type Row = (context: RowContext) => Promise<Step> | Step;

/** Marks a member that sends no request. */
export const local = 'local';
/** A member has one row, or several with a name each. */
export type Entry = Row | typeof local | { readonly [name: string]: Entry };

type MethodName<Type> = {
  [Key in keyof Type]-?: Type[Key] extends (...parameters: never) => unknown ? Key : never;
}[keyof Type];

/** Requires an entry for each method of `Type`, so a new method without one fails the build. */
export type Table<Type, Inherited = unknown> = Readonly<
  Record<Exclude<MethodName<Type>, keyof Inherited | symbol>, Entry>
>;

export const read = (call: () => Promise<unknown>, expected: unknown): CallStep => ({
  type: 'read',
  call,
  expected,
});

export const write = (
  call: () => Promise<unknown>,
  isAppliedOnce: () => Promise<boolean>,
): CallStep => ({
  type: 'write',
  call,
  isAppliedOnce,
});

/** Returns the rows of a table with their dotted names. */
export function listRows(entry: Entry, path: readonly string[] = []): (readonly [string, Row])[] {
  if (entry === local) return [];
  if (typeof entry === 'function') return [[path.join('.'), entry]];
  return Object.entries(entry).flatMap(([name, child]) => listRows(child, [...path, name]));
}

/** Asserts that an error blames the endpoint with a code, and returns its outcome. */
export function assertEndpointError(error: unknown): string {
  const { code, outcome } = Object(error);
  const known = ['notUnderstood rejected', 'serverUnreachable rejected', 'outcomeUnknown unknown'];
  assert.ok(known.includes(`${code} ${outcome}`), `unexpected result: ${error}`);
  return outcome;
}

/** Resolves with the reason of a call that must reject. */
export const catchError = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    result => assert.fail(`the call resolved with ${JSON.stringify(result)}`),
    (error: unknown) => error,
  );
