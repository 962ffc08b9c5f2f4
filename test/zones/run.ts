import { mkdirSync, readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { commit } from '../bench/record-run.ts';
import { checkIsolation, runIsolated } from '../fixtures/namespaces.ts';
import { linkSpec, objectBytes, serversPerZone, type ZoneMetrics } from './plan.ts';

/*
 * `npm run --silent bench -- zones > zones.md`: measures the traffic on slow links
 * between three zones, when followers pull from each other and when all pull from the leader.
 */

const variants = [
  { name: 'nearest server', depthMax: 3 },
  { name: 'leader only (`limits.pullDepthMax` 1)', depthMax: 1 },
];

type VariantResult = {
  readonly name: string;
  readonly steady: ZoneMetrics;
  readonly most: ZoneMetrics;
};

export async function benchZones(): Promise<void> {
  const problem = await checkIsolation(['ip', 'nft', 'nsenter', 'h2load']);
  if (problem !== undefined) {
    throw new StartupError(`cannot create the test network (requires root on Linux): ${problem}`);
  }
  const results: VariantResult[] = [];
  for (const { name, depthMax } of variants) {
    const folder = join('results', 'zones', String(depthMax));
    mkdirSync(folder, { recursive: true });
    const program = [process.execPath, join('dist', 'test', 'zones', 'machine.js')];
    const code = await runIsolated([...program, String(depthMax), folder]);
    if (code !== 0) throw new StartupError(`${name}: not measured, see ${folder}`);
    const metrics = JSON.parse(readFileSync(join(folder, 'figures.json'), 'utf8')) as VariantResult;
    results.push({ ...metrics, name });
  }
  process.stdout.write(renderReport(results));
}

const header = [
  ...['sync source', 'cross-zone copies', "copies leaving the leader's zone"],
  ...['median, ms', 'p99, ms', 'max puts/s'],
];

function renderReport(results: readonly VariantResult[]): string {
  const copies = (bytes: number): string => (bytes / objectBytes).toFixed(1);
  const rows = results.map(({ name, steady, most: saturated }) => [
    ...[name, copies(steady.crossedBytes), copies(steady.leaderBytes)],
    ...[steady.p50, steady.p99, saturated.rate].map(value => value.toFixed(0)),
  ]);
  const table = [header, header.map(() => '---'), ...rows].map(cells => `| ${cells.join(' | ')} |`);
  const today = new Date().toISOString().slice(0, 10);
  return `# Replication across three zones

\`npm run bench -- zones\`, commit ${commit}, Node.js ${process.version}, ${cpus().length} cores, ${today}

${3 * serversPerZone} servers, ${serversPerZone} in each zone. Links between zones have a one-way delay of ${linkSpec.delayMs} ms and carry ${(linkSpec.bytesPerMs * 8) / 1000} Mbit/s in each direction. A client next to the leader puts 4 KiB objects, first at 200 per second and then as fast as possible. "Copies" is all traffic per put, including heartbeats, divided by 4 KiB.

${table.join('\n')}

Every put must reach both other zones, so the minimum is two copies. The rest is gossip.
`;
}
