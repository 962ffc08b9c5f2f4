import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { problemApart, runApart } from '../fixtures/apart.ts';
import { type Cut, cuts } from './cuts.ts';
import type { Figures } from './figures.ts';
import { cellsOf, pageOf, type Result } from './page.ts';

/*
 * `npm run --silent cuts > docs/benchmarks/cuts.md`: applies the same network partitions to real
 * Gossip-Raft and etcd clusters and prints a Markdown report. `-- --servers 3`, `-- --seconds 10`
 * and `-- --only chain` shorten the run. `-- --at-once 2` runs scenarios in parallel, which needs
 * an idle machine. Server logs are kept in `results/cuts`.
 */

const { values } = parseArgs({
  options: {
    servers: { type: 'string' },
    seconds: { type: 'string', default: '30' },
    only: { type: 'string', default: '' },
    'at-once': { type: 'string', default: '1' },
  },
});
const { servers, seconds, only, 'at-once': atOnce } = values;

/** Runs one scenario in isolated namespaces. Returns undefined if it could not be measured. */
async function play(cut: Cut, count: number): Promise<Result | undefined> {
  const folder = join('results', 'cuts', `${count} ${cut.name}`.replaceAll(/\W+/g, '-'));
  const program = [process.execPath, join('dist', 'test', 'partitions', 'machine.js')];
  const code = await runApart([...program, cut.name, String(count), seconds, folder]);
  if (code !== 0) return undefined;
  const figures = readFileSync(join(folder, 'figures.json'), 'utf8');
  const [ours, etcds] = JSON.parse(figures) as [Figures, Figures];
  return { cut, count, ours, etcds };
}

const plans = [3, 5]
  .filter(count => servers === undefined || count === Number(servers))
  .flatMap(count => cuts.filter(cut => cut.counts.includes(count)).map(cut => ({ cut, count })))
  .filter(({ cut }) => cut.name.includes(only));

async function playAll(): Promise<readonly Result[]> {
  const results: (Result | undefined)[] = [];
  const left = [...plans.entries()];
  const playNext = async (): Promise<void> => {
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const [place, { cut, count }] = next;
      const result = await play(cut, count);
      results[place] = result;
      const told = result && cellsOf(result).join(' | ');
      const name = `${place + 1} of ${plans.length}, ${count} servers`;
      console.error(`${name}: ${told ?? `${cut.name}: NOT MEASURED, see results/cuts`}`);
    }
  };
  await Promise.all(Array.from({ length: Number(atOnce) }, playNext));
  return results.filter(result => result !== undefined);
}

/** Returns an error message if an option is invalid or a prerequisite is missing. */
async function findProblem(): Promise<string | undefined> {
  if (plans.length === 0) return `no scenario for ${servers ?? '3 or 5'} servers matches "${only}"`;
  if (!(Number(seconds) > 0)) return `--seconds ${seconds}: expected a number above 0`;
  if (!(Number(atOnce) >= 1)) return `--at-once ${atOnce}: expected a number of at least 1`;
  const problem = await problemApart(['etcd', 'ip', 'nft', 'nsenter']);
  return problem && `cannot create the test network (requires root on Linux): ${problem}`;
}

const problem = await findProblem();
if (problem === undefined) {
  const results = await playAll();
  const etcd = /[\d.]+/.exec(execFileSync('etcd', ['--version'], { encoding: 'utf8' }))?.[0];
  const machine = `etcd ${etcd}, Node.js ${process.version}, ${cpus().length} cores`;
  const today = new Date().toISOString().slice(0, 10);
  process.stdout.write(pageOf(results, `\`npm run cuts\`, ${machine}, ${today}`, seconds));
} else {
  console.error(problem);
  process.exitCode = 1;
}
