import { exitWithError } from '../../src/cli/support/fail.ts';
import { benchZones } from '../zones/run.ts';
import { benchBullMq } from './bullmq.ts';
import { benchCareless } from './comparison/careless.ts';
import { benchClient } from './comparison/client.ts';
import { benchLatency } from './comparison/latency.ts';
import { benchRegression } from './comparison/regression.ts';
import { benchFailover } from './failover.ts';
import { benchJobs } from './jobs.ts';
import { benchManyJobs } from './many-jobs.ts';
import { benchMoves } from './moves.ts';
import { benchReport, benchScale } from './report.ts';
import { benchServices } from './services.ts';
import { benchSimulatedScale } from './simulated-scale.ts';
import { benchSlow } from './slow/slow.ts';
import { benchSteps } from './steps.ts';

/*
 * Entry point for the benchmarks that run real clusters: `npm run bench -- jobs`, `-- many-jobs
 * 1000000`, `-- moves 20`, `-- services 20`, `-- failover 20 etcd`, `-- zones`, `-- scale`,
 * `-- simulated-scale`, `-- latency`, `-- regression`, `-- careless`, `-- client`, `-- slow`,
 * `-- steps` and `-- report`.
 */

const benchmarks: Readonly<Record<string, (...args: string[]) => Promise<void>>> = {
  bullmq: benchBullMq,
  careless: benchCareless,
  client: benchClient,
  failover: benchFailover,
  jobs: benchJobs,
  latency: benchLatency,
  'many-jobs': benchManyJobs,
  moves: benchMoves,
  regression: benchRegression,
  report: benchReport,
  scale: benchScale,
  services: benchServices,
  'simulated-scale': benchSimulatedScale,
  slow: benchSlow,
  steps: benchSteps,
  zones: benchZones,
};
const [, , name = '', ...args] = process.argv;
const bench = Object.hasOwn(benchmarks, name) ? benchmarks[name] : undefined;
if (bench === undefined) {
  console.error(`npm run bench -- NAME: expected one of ${Object.keys(benchmarks).join(', ')}`);
  process.exitCode = 2;
} else await bench(...args).catch(exitWithError);
