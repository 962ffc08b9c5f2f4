import assert from 'node:assert/strict';
import test from 'ava';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import {
  randomAuthOperation,
  randomAuthQuery,
  randomTokenId,
} from '../../../src/simulation/models/auth/generators.ts';
import { authModel, readTokenGrants } from '../../../src/simulation/models/auth/model.ts';
import { toCanonicalJson } from '../../../src/simulation/models/canonical.ts';
import type { ModelDraft } from '../../../src/simulation/models/model-draft.ts';
import {
  createEmptyStates,
  createModelDraft,
  runModelOperation,
  runModelQuery,
  runModelTransaction,
} from '../../../src/simulation/models/model-transaction.ts';
import { forEachSeed } from '../../common/codec/mutate-bytes.ts';
import { putKey, txn } from '../../fixtures/commands.ts';
import { outcome, SecuredLog, server, token } from './secured-log.ts';

function predictDenial(model: ModelDraft, id: string, operation: Operation): string | undefined {
  const grants = readTokenGrants(model, id);
  if (grants === undefined) return 'unauthenticated';
  const isAllowed = grants.some(
    ({ resource, action, prefix }) =>
      action === 'admin' ||
      (operation.op === 'keys.put' &&
        `${resource}:${action}` === 'keys:write' &&
        operation.key.startsWith(prefix)),
  );
  return isAllowed ? undefined : 'permissionDenied';
}

/** Applies one operation to the log and to the model, and returns the outcome they agree on. */
function applyToBoth(log: SecuredLog, model: ModelDraft, id: string, operation: Operation) {
  const isInternal = [
    'auth.bootstrap',
    'auth.recover',
    'auth.record',
    'auth.recordTokenUse',
  ].includes(operation.op);
  const actual = log.send(isInternal ? server : token(id), txn(operation));
  const reason = isInternal ? undefined : predictDenial(model, id, operation);
  const draft = createModelDraft(model.at, model);
  const expected = runModelTransaction(draft, txn(operation));
  assert.equal(outcome(actual), reason ?? outcome(expected), JSON.stringify(operation));
  if (actual.type === 'done' && operation.op !== 'keys.put') {
    assert.deepEqual(actual, expected);
    model.states = draft.states;
  }
  return outcome(actual);
}

function runSeed(seed: number, outcomes: Set<string | undefined>): void {
  const random = new Random(seed);
  const log = new SecuredLog();
  let model = createModelDraft(
    { term: 1, index: 0, nowMs: 0, wallMs: log.wallMs, level: supportedFeatureLevel },
    createEmptyStates(),
  );
  runModelOperation(model, { op: 'auth.bootstrap', id: 'admin', hash: '' });
  for (let step = 0; step < 120; step += 1) {
    log.wallMs += random.pick([0, 0, 500]);
    model = createModelDraft({ ...model.at, wallMs: log.wallMs }, model);
    authModel.due(model);
    const author = random.chance(0.8) ? 'admin' : randomTokenId(random);
    outcomes.add(applyToBoth(log, model, author, randomAuthOperation(random)));
    applyToBoth(
      log,
      model,
      randomTokenId(random),
      putKey(random.pick(['a', 'ab', 'ac', 'b', 'c']), ''),
    );
    if (random.chance(0.03)) log.restart();
    const { name, query } = randomAuthQuery(random);
    assert.equal(
      toCanonicalJson(log.query(name as never, query as never)),
      toCanonicalJson(runModelQuery(model, name, query)),
    );
  }
}

test('the auth state machine gives the same results and permission denials as its reference model for random user, role and token changes', t => {
  const outcomes = new Set<string | undefined>();
  forEachSeed(15, seed => runSeed(seed, outcomes));
  for (const code of ['done', 'lastAdmin', 'roleInUse', 'unauthenticated', 'permissionDenied'])
    t.true(outcomes.has(code), code);
});
