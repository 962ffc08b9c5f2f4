import test from 'ava';
import { bytesPerRecord } from '../../src/machines/contract/idempotency-table.ts';
import { stateLimits } from '../../src/machines/runtime/replicated-state.ts';
import { putKey } from '../fixtures/commands.ts';
import { createLog, idempotencyKey } from '../machines/runtime/state-fixtures.ts';
import { captureAll, readPage } from './pages.ts';

const tuning = readPage('docs/operations/tuning.md');

test('the manual states the size of an idempotency record that the state machine counts', t => {
  t.true(tuning.includes(`${bytesPerRecord} bytes plus the stored result`));
  t.true(readPage('docs/reference/configuration.md').includes(`${bytesPerRecord} bytes each plus`));
});

test('the write rate in the tuning guide fills the idempotency table within the minimum retention', t => {
  const log = createLog();
  // A result holds revisions as varints, which take three bytes from here up to two million.
  for (let revision = 0; revision < 2 ** 14; revision += 1) log.do(putKey('other', ''));
  log.transact({ success: [putKey('0123456789', 'value')] }, idempotencyKey('request'));
  const { maxBytes, retentionMinMs } = stateLimits.idempotency;
  const putsPerSecond = maxBytes / log.state.idempotency.table.sizeBytes / (retentionMinMs / 1000);
  const [stated = ''] = captureAll(tuning, /about ([\d,]+) such writes per second/g);
  const ratio = Number(stated.replace(',', '')) / putsPerSecond;
  t.true(
    Math.abs(ratio - 1) < 0.05,
    `the guide states ${stated}, but the rate is ${putsPerSecond}`,
  );
});
