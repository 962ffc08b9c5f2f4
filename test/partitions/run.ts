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
 * `npm run --silent cuts > docs/benchmarks/cuts.md`: real clusters of this program and of etcd,
 * whose servers lose each other in the same ways, as a page for people. `-- --servers 3`,
 * `-- --seconds 10`, `-- --only chain` do less of it, `-- --at-once 2` does it sooner where the
 * machine has nothing else to do. What the servers wrote is left in `results/cuts`.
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

/** Undefined: no cluster came so far as to be cut, or it could not be looked at. */
async function play(cut: Cut, count: number): Promise<Result | undefined> {
  const folder = join('results', 'cuts', `${count} ${cut.name}`.replaceAll(/\W+/g, '-'));
  const program = [process.execPath, join('dist', 'test', 'cuts', 'machine.js')];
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

/** Why nothing can be measured. */
async function findProblem(): Promise<string | undefined> {
  if (plans.length === 0) return `no cut of ${servers ?? '3 or 5'} servers is called "${only}"`;
  if (!(Number(seconds) > 0)) return `--seconds ${seconds}: expected a number above 0`;
  if (!(Number(atOnce) >= 1)) return `--at-once ${atOnce}: expected a number from 1 on`;
  const problem = await problemApart(['etcd', 'ip', 'nft', 'nsenter']);
  return problem && `no network can be made here, which takes Linux and root: ${problem}`;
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
