import { fileURLToPath } from 'node:url';
import { mainPath } from '../../../src/launcher/node-command.ts';
import { previousRelease } from '../../compatibility/release-table.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { isIsolated, runIsolated } from '../../fixtures/namespaces.ts';
import { buildRelease } from '../../fixtures/release-build.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import {
  checkNetwork,
  type RoundTrips,
  regionRoundTrips,
  zoneRoundTrips,
} from '../../regions/network.ts';
import { loadJetStream } from '../comparison/jetstream.ts';
import { isNatsAtLeast } from '../nats-target.ts';
import { type Figures, measureRegions, measureZones } from './measure.ts';
import { type StartSystem, type System, startEtcd, startGossipRaft, startNats } from './systems.ts';

/* `npm run bench -- regions [SYSTEM...]`: five servers in three sites, over delayed links. */

const systems: Readonly<Record<string, StartSystem>> = {
  ours: startGossipRaft(mainPath),
  released: (...args) => startGossipRaft(buildRelease(previousRelease).main)(...args),
  etcd: startEtcd,
  nats: startNats,
};

export async function benchRegions(...given: string[]): Promise<void> {
  const names = given.length > 0 ? given : Object.keys(systems);
  const problem = await findProblem(names);
  if (problem !== undefined) throw new Error(problem);
  // The private network cannot reach the registry.
  if (names.includes('nats')) loadJetStream();
  if (names.includes('released')) buildRelease(previousRelease);
  process.exitCode = await runIsolated([
    process.execPath,
    fileURLToPath(import.meta.url),
    ...names,
  ]);
}

async function findProblem(names: readonly string[]): Promise<string | undefined> {
  const unknown = names.find(name => !Object.hasOwn(systems, name));
  if (unknown !== undefined) return `got "${unknown}", expected some of ${Object.keys(systems)}`;
  if (names.includes('nats') && !isNatsAtLeast(2, 12))
    return 'nats-server 2.12 or later is missing';
  const missing = names.includes('etcd') ? missingEtcd() : undefined;
  return missing ?? (await checkNetwork());
}

async function measure(
  name: string,
  roundTrips: RoundTrips,
  run: (system: System) => Promise<Figures>,
): Promise<Figures> {
  const scope = new TeardownScope();
  try {
    return await run(await (systems[name] as StartSystem)(scope, roundTrips));
  } finally {
    await scope.end();
  }
}

if (isIsolated) {
  const names = process.argv.slice(2);
  const columns: Figures[] = [];
  for (const name of names) {
    const latencies = await measure(name, regionRoundTrips, measureRegions);
    columns.push({ ...latencies, ...(await measure(name, zoneRoundTrips, measureZones)) });
    console.error(name, columns.at(-1));
  }
  const rows = Object.keys(columns[0] ?? {}).map(title => [
    title,
    ...columns.map(column => column[title]),
  ]);
  for (const row of [['', ...names], ['---', ...names.map(() => '--:')], ...rows])
    console.log(`| ${row.join(' | ')} |`);
}
