import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createClusterId } from '../../../src/common/cluster-lineage.ts';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import { awaitsRevocations } from '../../../src/host/auth/pending-revocations.ts';
import { type AuthState, getAuthState } from '../../../src/machines/auth/state.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import { AccessRecord } from '../../../src/security/access-record.ts';
import { accessRecordFile } from '../../../src/security/tls-files.ts';
import { AccessRecorder } from '../../../src/server/security/access-recorder.ts';
import { RestoredRights } from '../../../src/server/security/restored-rights.ts';
import { listRights } from '../../../src/server/security/rights.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createToken, grants, SecuredLog } from '../../machines/auth/secured-log.ts';

const originalId = 'original';
const successorId = createClusterId(originalId, 1, '01234567');

/** A secured cluster at the lowest served level, with a backup and one server's record. */
class Trial {
  readonly log = new SecuredLog();
  readonly directory = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  readonly warnings: string[] = [];
  readonly record = new AccessRecord(
    () => [join(this.directory, 'read-only'), this.directory],
    warning => this.warnings.push(warning),
  );
  readonly #recorder: AccessRecorder;
  #backup: AuthState;

  constructor() {
    this.log.run({ type: 'raiseLevel', level: servedLevelMin });
    this.log.addUser('ann', 'keys:read:a', 'keys:write:a');
    this.#recorder = new AccessRecorder(this.record, this.#auth);
    this.#backup = this.#auth;
  }

  get #auth(): AuthState {
    return getAuthState(this.log.state.states);
  }

  get rights(): string[] {
    return [...listRights(this.#auth, this.log.wallMs).keys()];
  }

  backUp(): void {
    this.#backup = this.#auth;
  }

  change(...operations: Operation[]): void {
    const { revision } = this.#auth;
    this.log.tick(operations);
    assert.notEqual(this.#auth.revision, revision, 'the change must not abort');
    this.#recorder.update(this.#auth, originalId, this.log.wallMs);
  }

  /** Restores the backup, and runs its leader until it serves. */
  async restore({ clusterId = successorId, isFreshMachine = false } = {}): Promise<void> {
    const { log, record } = this;
    const states = { ...log.state.states, auth: this.#backup };
    log.state = createRestoredState({ ...log.state, states }, log.state.appliedIndex);
    const context = this.#createLeader(clusterId);
    assert.ok(awaitsRevocations(context), 'a restored state must not serve at once');
    log.run({ type: 'raiseLevel', level: servedLevelMin });
    const sources = {
      record: isFreshMachine ? new AccessRecord(() => [], assert.fail) : record,
      listPeers: () => [{ id: 'n1' }] as never,
      fetchChanges: async () => (isFreshMachine ? record.read() : []),
      listLostCertificates: () => [],
    };
    const rights = new RestoredRights(context, sources, { log: () => undefined });
    try {
      for (let attempt = 0; attempt < 3 && awaitsRevocations(context); attempt += 1) {
        await rights.repeat();
        log.wallMs += 250;
      }
      assert.equal(awaitsRevocations(context), false);
    } finally {
      rights.close();
    }
  }

  #createLeader(clusterId: string): ConstructorParameters<typeof RestoredRights>[0] {
    const { log } = this;
    const config = { members: [{ id: 'n1', isVoter: true }] };
    const view = { role: 'leader', term: 1, cluster: { clusterId }, config };
    return {
      applyLoop: log,
      host: {
        view: () => ({ ...view, positionAt: () => ({ term: 1 }) }),
        wallNow: () => log.wallMs,
      },
      requests: {
        propose: ([command]: [Buffer], done: (result: object) => void) => {
          log.apply(command);
          done({ type: 'appended' });
        },
        appliedAt: (_: unknown, done: (isApplied: boolean) => void) => done(true),
      },
    } as never;
  }
}

const trialCase = (title: string, run: (trial: Trial) => Promise<void>): Case => ({
  title,
  run: () => {
    const trial = new Trial();
    return run(trial).finally(() => rmSync(trial.directory, { recursive: true }));
  },
});

const revokeAnn: Operation = { op: 'auth.revokeToken', id: 'ann' };
const password = (id: string): Operation => ({
  op: 'auth.setPassword',
  ...{ user: 'ann', id, salt: id, hash: id, addsUser: false },
});
const writing = grants('keys:write:a');

const removals: Readonly<Record<string, Operation>> = {
  'a token': revokeAnn,
  'a user': { op: 'auth.removeUser', name: 'ann' },
  "a user's role": { op: 'auth.changeUser', name: 'ann', add: [], remove: ['ann'] },
  'a grant': { op: 'auth.changeRole', name: 'ann', add: [], remove: writing },
  'a grant that a new definition of its role omits': {
    op: 'auth.putRole',
    name: 'ann',
    grants: writing,
  },
  "etcd's permission": {
    op: 'auth.setKeyAccess',
    name: 'ann',
    prefix: 'a',
    read: true,
    write: false,
  },
  "etcd's role": { op: 'auth.purgeRole', name: 'ann' },
};

export const restoredRightsCases: readonly Case[] = [
  ...Object.entries(removals).map(([subject, operation]) =>
    trialCase(`the removal of ${subject} outlasts a restore`, async trial => {
      const backedUp = trial.rights;
      trial.change(operation);
      const expected = trial.rights;
      assert.notDeepEqual(expected, backedUp);
      await trial.restore();
      assert.deepEqual(trial.rights, expected);
    }),
  ),
  trialCase('a replaced password does not return with a restore', async trial => {
    trial.change(password('old'));
    trial.backUp();
    trial.change(password('new'));
    await trial.restore();
    assert.equal(trial.rights.includes('token old'), false);
    assert.equal(getAuthState(trial.log.state.states).passwords.size, 0);
  }),
  trialCase('a grant that was given again, and a new user of an old name, stay', async trial => {
    trial.change({ op: 'auth.removeUser', name: 'ann' });
    trial.change({ op: 'auth.addUser', name: 'ann', roles: ['ann'] });
    trial.backUp();
    const expected = trial.rights;
    trial.change({ op: 'auth.changeRole', name: 'ann', add: [], remove: writing });
    trial.change({ op: 'auth.changeRole', name: 'ann', add: writing, remove: [] });
    await trial.restore();
    assert.deepEqual(new Set(trial.rights), new Set(expected));
  }),
  trialCase("a backup's only admin token stays revoked, among hundreds of others", async trial => {
    const ids = Array.from({ length: 450 }, (_, index) => `t${index}`);
    trial.change(...ids.map(id => createToken(id, 'ann')));
    trial.backUp();
    trial.change(createToken('newer', 'admin'));
    trial.change(...['admin', ...ids].map(id => ({ op: 'auth.revokeToken', id }) as const));
    const expected = trial.rights.filter(right => right !== 'token newer');
    await trial.restore();
    assert.deepEqual(trial.rights, expected);
  }),
  trialCase("a leader on a fresh machine repeats another voter's revocations", async trial => {
    trial.change(revokeAnn);
    await trial.restore({ isFreshMachine: true });
    assert.equal(trial.rights.includes('token ann'), false);
  }),
  trialCase('the revocations of an unrelated cluster have no effect', async trial => {
    const expected = trial.rights;
    trial.change({ op: 'auth.removeUser', name: 'ann' });
    await trial.restore({ clusterId: createClusterId('unrelated', 1, '01234567') });
    assert.deepEqual(trial.rights, expected);
  }),
  trialCase('a torn line is reported, and costs no other revocation', async trial => {
    appendFileSync(accessRecordFile(trial.directory), '{"right":"tok');
    trial.change(revokeAnn);
    await trial.restore();
    assert.equal(trial.rights.includes('token ann'), false);
    assert.match(trial.warnings.join(), /revoked-access\.jsonl: line 1 is invalid/);
  }),
];
