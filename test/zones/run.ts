import { mkdirSync, readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { problemApart, runApart } from '../fixtures/apart.ts';
import { type Figures, line, objectBytes, perZone } from './plan.ts';

/*
 * `npm run --silent bench -- zones > docs/benchmarks/zones.md`: measures the traffic on slow links
 * between three zones, when followers pull from each other and when all pull from the leader.
 */

const ways = [
  { name: 'nearest server', depthMax: 3 },
  { name: 'leader only (`limits.pullDepthMax` 1)', depthMax: 1 },
];

type Played = { readonly name: string; readonly steady: Figures; readonly most: Figures };

export async function benchZones(): Promise<void> {
  const problem = await problemApart(['ip', 'nft', 'nsenter', 'h2load']);
  if (problem !== undefined) {
    throw new StartupError(`cannot create the test network (requires root on Linux): ${problem}`);
  }
  const all: Played[] = [];
  for (const { name, depthMax } of ways) {
    const folder = join('results', 'zones', String(depthMax));
    mkdirSync(folder, { recursive: true });
    const program = [process.execPath, join('dist', 'test', 'zones', 'machine.js')];
    const code = await runApart([...program, String(depthMax), folder]);
    if (code !== 0) throw new StartupError(`${name}: not measured, see ${folder}`);
    const figures = JSON.parse(readFileSync(join(folder, 'figures.json'), 'utf8')) as Played;
    all.push({ ...figures, name });
  }
  process.stdout.write(pageOf(all));
}

const head = [
  ...['sync source', 'cross-zone copies', "copies leaving the leader's zone"],
  ...['median, ms', '99 %, ms', 'max puts/s'],
];

function pageOf(all: readonly Played[]): string {
  const copies = (bytes: number): string => (bytes / objectBytes).toFixed(1);
  const rows = all.map(({ name, steady, most }) => [
    ...[name, copies(steady.crossedBytes), copies(steady.leaderBytes)],
    ...[steady.p50, steady.p99, most.rate].map(figure => figure.toFixed(0)),
  ]);
  const table = [head, head.map(() => '---'), ...rows].map(cells => `| ${cells.join(' | ')} |`);
  const today = new Date().toISOString().slice(0, 10);
  return `# Three zones

\`npm run bench -- zones\`, Node.js ${process.version}, ${cpus().length} cores, ${today}

${3 * perZone} servers, ${perZone} in each zone. Between two zones everything takes ${line.delayMs} ms, and ${(line.bytesPerMs * 8) / 1000} Mbit/s pass in each direction. Objects of 4 KiB are posted beside the leader, 200 a second, and then as many as it can take. Copies are bytes of all kinds, heartbeats included, beside the 4 KiB of a put.

${table.join('\n')}

All that is posted has to cross to both other zones, so two copies are the least; the rest is gossip.
`;
}
