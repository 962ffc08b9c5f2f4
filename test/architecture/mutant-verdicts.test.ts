import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';
import { findFailingCase } from '../fixtures/cases.ts';
import { until } from '../fixtures/until.ts';
import { runCheck } from '../mutants/run-check.ts';

const timeOut = async (): Promise<undefined> => {
  await until('nothing', () => false, 1);
};

test('a timeout does not kill a mutant, even if an assertion or a list of cases wraps it', async t => {
  const wrapped = async (): Promise<undefined> => {
    await assert.doesNotReject(timeOut);
  };
  for (const check of [
    timeOut,
    wrapped,
    () => findFailingCase([{ title: 'waits', run: wrapped }]),
    () => Promise.reject(new DOMException('aborted', 'TimeoutError')),
    () => wait(60_000, undefined, { signal: AbortSignal.timeout(1) }),
    () => Promise.reject(new ClusterError('noLeader', 'none found')),
  ]) {
    t.like(await runCheck(check), { type: 'inconclusive' }, String(check));
  }
});

test('a failed assertion kills a mutant, and a TypeError does not', async t => {
  t.like(await runCheck(() => assert.fail('wrong')), { type: 'failed' });
  t.like(await runCheck(() => 'wrong'), { type: 'failed' });
  t.like(await runCheck(() => Promise.reject(new TypeError('x'))), { type: 'inconclusive' });
  t.like(await runCheck(() => undefined), { type: 'passed' });
});
