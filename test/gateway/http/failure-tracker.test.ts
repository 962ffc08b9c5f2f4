import test from 'ava';
import type { Problem } from '../../../src/api/core/problem.ts';
import { FailureTracker } from '../../../src/gateway/http/failure-tracker.ts';

const diskFull = { status: 507, code: 'diskFull' } as Problem;

function createTracker() {
  let nowMs = 0;
  const tracker = new FailureTracker(() => nowMs);
  return {
    tracker,
    /** Lets time pass, with one failed request per second if `problem` is given. */
    pass(seconds: number, problem?: Problem, route = '/put_all') {
      for (let second = 0; second < seconds; second += 1) {
        nowMs += 1000;
        if (problem !== undefined) tracker.observe('POST', route, problem);
      }
    },
    causes: () => tracker.listConditions().map(({ cause }) => cause),
  };
}

test('a route that fails for ten seconds is reported until it succeeds, even while others work', t => {
  const { tracker, pass, causes } = createTracker();
  pass(10, diskFull);
  t.deepEqual(causes(), []);
  tracker.observe('GET', '/v1/entries', undefined);
  pass(1, diskFull);
  t.deepEqual(causes(), ['POST /put_all has failed for 10 s at this gateway, last with diskFull']);
  tracker.observe('POST', '/put_all', undefined);
  t.deepEqual(causes(), []);
});

test('failures are forgotten when the requests stop', t => {
  const { pass, causes } = createTracker();
  pass(20, diskFull);
  pass(16);
  pass(2, diskFull);
  t.deepEqual(causes(), []);
  pass(20, diskFull);
  pass(16);
  t.deepEqual(causes(), []);
});

test('client errors and failed readiness probes are not reported', t => {
  const { pass, causes } = createTracker();
  pass(20, { status: 404, code: 'notFound' } as Problem);
  t.deepEqual(causes(), []);
  pass(20, { status: 503, code: 'noLeader' } as Problem, '/readyz');
  t.deepEqual(causes(), []);
});
