import { mkdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { countCoverage, type Evidence, findProblems } from './check.ts';
import { Fulfilment } from './fulfilment.ts';
import { reportIdleCost } from './idle-cost.ts';

/*
 * `npm run soak -- orders [ORDERS] [WAITING_JOBS] [IDLE_SECONDS]` runs orders with durable steps
 * through faults, and then measures the cost of waiting jobs. A size of 0 skips that part.
 */

/** A smaller run would lack some kinds of order. */
const ordersMin = 100;
const printedProblemsMax = 50;

const sizes = process.argv.slice(3).map(Number);
const [orders = 1000, waiting = 100_000, idleSeconds = 30] = sizes;
if (
  !sizes.every(size => Number.isInteger(size) && size >= 0) ||
  (orders > 0 && orders < ordersMin) ||
  idleSeconds === 0
) {
  console.error(
    `npm run soak -- orders [ORDERS] [WAITING_JOBS] [IDLE_SECONDS]: expected integers: 0 or at least ${ordersMin} orders, 0 or more jobs, and at least 1 second`,
  );
  process.exit(2);
}

function printVerdict(evidence: Evidence): boolean {
  const problems = [...findProblems(evidence)];
  for (const [situation, count] of countCoverage(evidence)) {
    console.log(`${situation}: ${count}`);
    if (count === 0) problems.push(`the run had no ${situation}`);
  }
  for (const problem of problems.slice(0, printedProblemsMax)) console.log(`FAILED: ${problem}`);
  console.log(
    `${evidence.results.size} of ${orders} orders done, ${problems.length} problems, ${evidence.ledger.length} lines in ${ledger}`,
  );
  return problems.length === 0;
}

const ledger = resolve('results/orders/ledger.jsonl');
const scope = new TeardownScope();
try {
  let cluster = await TestCluster.start(scope);
  if (orders > 0) {
    mkdirSync('results/orders', { recursive: true });
    writeFileSync(ledger, '');
    const fulfilment = new Fulfilment(scope, cluster, orders, ledger);
    if (!printVerdict(await fulfilment.run())) process.exitCode = 1;
    ({ cluster } = fulfilment);
  }
  if (waiting > 0 && !process.exitCode)
    await reportIdleCost(scope, cluster, { count: waiting, periodMs: 1000 * idleSeconds, ledger });
} finally {
  await scope.end();
}
