import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { AuthContext } from '../../../src/machines/auth/caller.ts';
import { type Grant, parseGrant } from '../../../src/machines/auth/grant.ts';
import type { Principal } from '../../../src/machines/auth/principal.ts';
import { attributeCommand } from '../../../src/machines/runtime/access/attribution.ts';
import { encodeCommand, type Idempotency } from '../../../src/machines/runtime/command.ts';
import { executeQuery } from '../../../src/machines/runtime/query.ts';
import type { Operation, QueryFields, QueryName } from '../../../src/machines/runtime/registry.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import { txn } from '../../fixtures/commands.ts';
import { followerContext } from '../machine-harness.ts';
import { LogHarness } from '../runtime/log-harness.ts';

export const token = (id: string): Principal => ({ kind: 'token', id });
export const admin = token('admin');
export const server: Principal = { kind: 'server', name: 'n0' };

export const grants = (...sources: string[]): Grant[] =>
  sources.map(parseGrant).map(grant => (typeof grant === 'string' ? assert.fail(grant) : grant));

export const createToken = (id: string, user: string, ttlMs?: number): Operation => ({
  op: 'auth.createToken',
  id,
  hash: `hash-${id}`,
  user,
  label: '',
  ttlMs,
});

/** Returns the error code if the transaction aborted, and the result's type otherwise. */
export const outcome = (result: Result | undefined): string | undefined =>
  result?.type === 'aborted' ? result.reason.split(' ')[0] : result?.type;

export type Request = readonly [Principal, Transaction, Idempotency?];

/** A log at the auth feature level, with the token `admin` installed. */
export class SecuredLog extends LogHarness {
  #sequence = 0;

  constructor() {
    super();
    this.open();
    this.run({ type: 'raiseLevel', level: featureLevels.auth });
    this.tick([{ op: 'auth.bootstrap', id: 'admin', hash: 'hash-admin' }]);
  }

  get at(): AuthContext {
    return { states: this.state.states, level: this.state.level, wallMs: this.wallMs };
  }

  encode(requests: readonly Request[], owner?: string): Buffer {
    const items = requests.map(([, transaction, idempotency]) => {
      this.#sequence += 1;
      return { sequence: this.#sequence, transaction, idempotency };
    });
    const command = encodeCommand({
      type: 'transact',
      session: this.session,
      ackedBelow: 0,
      items,
    });
    return attributeCommand(command, { owner, principals: requests.map(([caller]) => caller) });
  }

  send(...request: Request): Result {
    return this.apply(this.encode([request]))[0]?.result ?? assert.fail('no result');
  }

  expect(expected: string, principal: Principal, ...operations: Operation[]): void {
    assert.equal(outcome(this.send(principal, txn(...operations))), expected);
  }

  /** Creates a role, a user and a token, all with the same name. */
  addUser(name: string, ...granted: string[]): Principal {
    const role = { op: 'auth.putRole', name, grants: grants(...granted) } as const;
    this.expect(
      'done',
      admin,
      role,
      { op: 'auth.addUser', name, roles: [name] },
      createToken(name, name),
    );
    return token(name);
  }

  grantLease(principal: Principal): number {
    this.expect('done', principal, { op: 'leases.grant', ttlMs: 1000 });
    return this.state.token;
  }

  query<Name extends QueryName>(name: Name, input: QueryFields<Name>) {
    const { states, wallMs } = this.at;
    return executeQuery(states, name, input, { ...followerContext, wallMs });
  }
}
