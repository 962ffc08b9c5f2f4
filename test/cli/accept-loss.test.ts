import test from 'ava';
import { RequestProblem } from '../../src/api/core/problem.ts';
import { sendConfirmable } from '../../src/cli/support/accept-loss.ts';

/** A gateway without guards runs every request, unless it has a field that the gateway does not know. */
async function sendUnguarded(confirm: boolean | undefined): Promise<string> {
  if (confirm === undefined) return 'deleted';
  throw new RequestProblem('wrongShape', 'unknown field "confirm"', '');
}

test('a gateway that does not check for losses runs a command only with --yes', async t => {
  await t.throwsAsync(sendConfirmable({}, sendUnguarded), { code: 'wrongShape' });
  t.is(await sendConfirmable({ yes: true }, sendUnguarded), 'deleted');
});
