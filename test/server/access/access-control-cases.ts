import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { needs } from '../../../src/machines/contract/permission.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import { AccessControl, toAccessRule } from '../../../src/server/access/access-control.ts';
import { protectService } from '../../../src/server/rpc/protect-service.ts';
import type { Case } from '../../fixtures/cases.ts';
import { admin, createToken, SecuredLog, token } from '../../machines/auth/secured-log.ts';

const status = toAccessRule(needs.authenticated());
const data = { ...status, servesData: true };
const caller = (id: string) => ({ principal: token(id), verify: () => undefined, address: '' });

/** The access control of a follower with a manual clock. */
function createFollower() {
  const log = new SecuredLog();
  log.addUser('user');
  const applyEvents = new EventEmitter();
  const view = { leader: 'n1', beginLeaseRead: () => undefined, horizon: undefined as unknown };
  const timers: (() => void)[] = [];
  let nowMs = 0;
  let suspendedMs = 0;
  const access = new AccessControl({
    applyLoop: log,
    host: {
      view: () => view,
      now: () => nowMs,
      wallNow: () => nowMs + suspendedMs,
      checkClock: () => true,
    },
    requests: { onAdvance: (run: () => void) => applyEvents.on('entry', run) },
    timers: { after: (_: number, run: () => void) => void timers.push(run) },
    security: { recordTokenUse: () => undefined, recordDenial: () => undefined },
    credentials: { current: { mode: 'require' }, onChange: () => undefined },
  } as never);
  access.start();
  const reasons: unknown[] = [];
  return {
    log,
    access,
    applied: applyEvents,
    reasons,
    record: (refusal?: { reason?: unknown }) => reasons.push(refusal?.reason),
    hearLeader: (index = log.state.appliedIndex) => {
      view.horizon = { asOf: nowMs, upTo: { index } };
    },
    suspend: (ms: number) => {
      suspendedMs += ms;
      view.horizon = undefined;
    },
    advance: (ms: number) => {
      nowMs += ms;
      for (const run of timers.splice(0)) run();
    },
  };
}

export const accessControlCases: readonly Case[] = [
  {
    title: 'a restored server reports only its status until the revocations are repeated',
    run: () => {
      const { access, log } = createFollower();
      log.state = createRestoredState(log.state, 1e12);
      assert.equal(access.check(caller('user'), status)?.reason, 'REFUSAL_UNVERIFIED');
      assert.equal(access.check(caller('user'), { ...status, isDiagnostic: true }), undefined);
    },
  },
  {
    title: 'a gRPC service cannot be registered if one of its RPCs declares no permission',
    run: () => {
      const service = { definition: { NewRpc: {} }, implementation: { NewRpc: () => undefined } };
      assert.throws(() => protectService(createFollower().access, service as never), /NewRpc/);
    },
  },
  {
    title: 'after 60 s without a leader, or after a restart, a server serves data only to admins',
    run: () => {
      const { access, hearLeader, advance, record, reasons } = createFollower();
      assert.equal(access.check(caller('user'), data)?.reason, 'REFUSAL_UNVERIFIED');
      hearLeader();
      access.monitor(caller('user'), data, record);
      advance(60_000);
      assert.equal(reasons.length, 0);
      advance(1);
      assert.deepEqual(reasons, ['REFUSAL_UNVERIFIED']);
      assert.equal(access.check(caller('user'), status), undefined);
      assert.equal(access.check(caller('admin'), data), undefined);
      hearLeader();
      assert.equal(access.check(caller('user'), data), undefined);
    },
  },
  {
    title: 'a system suspend counts towards the 60 s after which a server stops serving data',
    run: () => {
      const { access, hearLeader, advance, suspend } = createFollower();
      hearLeader();
      assert.equal(access.check(caller('user'), data), undefined);
      suspend(60_001);
      assert.equal(access.check(caller('user'), data)?.reason, 'REFUSAL_UNVERIFIED');
      advance(1);
      hearLeader();
      assert.equal(access.check(caller('user'), data), undefined);
    },
  },
  {
    title: 'a follower applies all committed entries before it accepts or rejects an unknown token',
    run: () => {
      const { access, log, hearLeader, advance, record, reasons } = createFollower();
      for (const id of ['new', 'never']) access.admit(caller(id), status, record);
      hearLeader(log.state.appliedIndex + 1);
      advance(10);
      log.addUser('new');
      advance(10);
      access.admit(caller('never'), status, record);
      advance(1000);
      assert.deepEqual(reasons, [undefined, 'REFUSAL_UNAUTHENTICATED', 'REFUSAL_UNVERIFIED']);
    },
  },
  {
    title:
      'a stream ends as soon as its token is revoked or expires, even if no log entry follows the expiry',
    run: () => {
      const { access, log, applied: applyEvents, advance, record, reasons } = createFollower();
      log.expect('done', admin, createToken('brief', 'user', 5000));
      for (const id of ['user', 'brief', 'admin']) access.monitor(caller(id), status, record);
      log.expect('done', admin, { op: 'auth.revokeToken', id: 'user' });
      applyEvents.emit('entry');
      assert.equal(reasons.length, 1);
      advance(7000);
      assert.deepEqual(reasons, ['REFUSAL_UNAUTHENTICATED', 'REFUSAL_UNAUTHENTICATED']);
    },
  },
];
