import { runJobTrial } from '../fixtures/job-trial.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

/*
 * `npm run soak -- jobs 25000 30 5`: runs 25,000 jobs on 30 workers and kills the leader 5 times.
 */

const [jobs = 25_000, workers = 30, kills = 5] = process.argv.slice(3).map(Number);
const scope = new TeardownScope();
try {
  const cluster = await TestCluster.start(scope, { timing: 'wan' });
  const report = await runJobTrial(scope, cluster, { jobs, workers, kills });
  console.log(JSON.stringify(report));
  process.exitCode = report.problems.length === 0 ? 0 : 1;
} finally {
  await scope.end();
}
