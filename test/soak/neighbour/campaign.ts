import { once, setMaxListeners } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import {
  createFacts,
  expiringScenes,
  type Facts,
  job,
  type SceneName,
  scenes,
} from '../../requests/scenes.ts';
import { type NamedLoad, sentLoads } from '../../requests/table.ts';
import { times } from '../../requests/times.ts';
import { prepare } from './careless-client.ts';
import { NeighbourCluster, type Target } from './neighbour-cluster.ts';
import type { NeighbourOptions, NeighbourReport } from './neighbour-thread.ts';
import { listCauses } from './pause-profile.ts';
import {
  findDelays,
  findProblems,
  formatResult,
  getP99Ms,
  type PhaseResult,
  pauseMaxMs,
} from './results.ts';

/* `npm run soak -- neighbour [PATTERN]`. docs/internals/testing.md describes it and its options. */

const phases = {
  once: { count: 1, readsResponses: true, deadlineMs: 60_000 },
  burst: { count: 300, readsResponses: true, deadlineMs: 1500 },
  unread: { count: 300, readsResponses: false, deadlineMs: 1500 },
};
type PhaseName = keyof typeof phases;

/** How long after its deadline a request counts as unanswered. */
const graceMs = 1000;
/** How long a response without an end is read, from its first bytes. */
const streamMs = 1000;
/** Unread responses are held until a server counts their client as stalled, unless they are small. */
const holdMs = { large: 2500, small: 300 };
const smallResponseMaxBytes = 4096;
const idleMs = 3000;
/** Enough for the second client's worker for an hour. */
const backlogJobs = 18_000;

/**
 * Built just before their rows. Other rows would push the first two out of the history and the log,
 * and would be blamed for the leader's periodic work on the services.
 */
const lateScenes: readonly SceneName[] = ['history', 'journal', 'services'];

const { values, positionals } = parseArgs({
  args: process.argv.slice(3),
  allowPositionals: true,
  options: {
    cluster: { type: 'string', multiple: true, default: ['unsecured', 'secured'] },
    phase: { type: 'string', multiple: true, default: Object.keys(phases) },
    scene: { type: 'string', multiple: true, default: Object.keys(scenes) },
    servers: { type: 'string', default: '3' },
    fill: { type: 'string', default: '80' },
    profile: { type: 'boolean', default: false },
  },
});
const pattern = new RegExp(positionals[0] ?? '');

function checkChoices(option: string, chosen: readonly string[], allowed: readonly string[]): void {
  const wrong = chosen.find(value => !allowed.includes(value));
  if (wrong !== undefined)
    throw new Error(`--${option} is ${wrong}, expected ${allowed.join(', ')}`);
}

/** Sends one phase of a row. Returns the outcomes, and the size of the responses that were read. */
async function sendPhase(
  row: NamedLoad,
  facts: Facts,
  target: Target,
  phase: PhaseName,
  unreadMs: number,
) {
  const send = prepare(row, row.input(facts));
  const { count, readsResponses } = phases[phase];
  // Requests must not keep waiting for their turn after the phase has ended.
  const deadlineMs = Math.min(
    row.deadlineMs ?? phases[phase].deadlineMs,
    readsResponses ? Infinity : unreadMs,
  );
  const stop = new AbortController();
  setMaxListeners(0, stop.signal);
  const stopAfter = (delayMs: number) => setTimeout(() => stop.abort(), delayMs);
  const timers = [stopAfter(readsResponses ? deadlineMs + graceMs : unreadMs)];
  let responseBytes = 0;
  const onData = (sizeBytes: number): void => {
    if (row.isEndless && timers.length === 1) timers.push(stopAfter(streamMs));
    responseBytes += sizeBytes;
  };
  const outcomes = await send({
    count,
    readsResponses,
    deadlineMs,
    target,
    signal: stop.signal,
    onData,
  });
  for (const timer of timers) clearTimeout(timer);
  stop.abort();
  const hasStreamed = row.isEndless && responseBytes > 0;
  const named = outcomes.map(outcome => (hasStreamed && outcome === 'unanswered' ? 'ok' : outcome));
  return { outcomes: named, responseBytes };
}

async function startNeighbour(scope: TeardownScope, cluster: NeighbourCluster) {
  const queue = 'neighbour';
  for (let count = 0; count < backlogJobs; count += 1000) {
    const jobs = times(1000, () => ({ ...job(queue), rules: { leaseMs: 5000, maxAttempts: 100 } }));
    await cluster.run({ op: 'jobs.add', jobs });
  }
  const access = await cluster.addWriter('neighbour');
  const { httpPorts } = cluster.getTarget(await cluster.readStatus());
  const endpoints = httpPorts.map(port => `${access ? 'https' : 'http'}://127.0.0.1:${port}`);
  const workerData: NeighbourOptions = { endpoints, access, queue };
  const thread = new Worker(new URL('neighbour-thread.js', import.meta.url), { workerData });
  scope.teardown(() => thread.terminate());
  return async (): Promise<NeighbourReport> => {
    thread.postMessage('report');
    return (await once(thread, 'message'))[0];
  };
}

type Run = {
  readonly cluster: NeighbourCluster;
  readonly facts: Facts;
  readonly takeReport: () => Promise<NeighbourReport>;
  readonly idleP99Ms: number;
};

async function runRow(
  { cluster, facts, takeReport, idleP99Ms }: Run,
  row: NamedLoad,
): Promise<PhaseResult[]> {
  const results: PhaseResult[] = [];
  let unreadMs = holdMs.large;
  if (expiringScenes.has(row.scene)) await scenes[row.scene](cluster, facts);
  for (const phase of values.phase as PhaseName[]) {
    const earlierDeaths = await cluster.settle();
    const before = await cluster.readStatus();
    await takeReport();
    cluster.takePauses();
    const startedAt = new Date();
    const sent = await sendPhase(row, facts, cluster.getTarget(before), phase, unreadMs);
    if (phase === 'once' && sent.responseBytes <= smallResponseMaxBytes) unreadMs = holdMs.small;
    const deaths = [...earlierDeaths, ...(await cluster.settle())];
    // This also waits for the standalone gateway, which may be in the middle of a pause.
    const after = await cluster.readStatus();
    const result: PhaseResult = {
      title: `${row.title}, ${phase}`,
      outcomes: sent.outcomes,
      expectedOutcome: phase === 'once' ? (row.refusal ?? 'ok') : undefined,
      pauses: cluster.takePauses(),
      deaths,
      neighbour: await takeReport(),
      elections: after.term - before.term,
    };
    console.log(formatResult(result, idleP99Ms));
    if (result.elections > 0) console.log(cluster.listWarnings(startedAt).join('\n'));
    results.push(result);
    if (row.consumes) await scenes[row.scene](cluster, facts);
  }
  return results;
}

async function explainPauses(cluster: NeighbourCluster, results: readonly PhaseResult[]) {
  for (const [index, id] of cluster.processIds.entries()) {
    const profile = await cluster.takeProfile(id);
    for (const { title, pauses } of results) {
      const pause = pauses[index];
      if (pause === undefined || pause.cpuMs <= pauseMaxMs) continue;
      const heading = `${title}: ${id} paused for ${pause.cpuMs} ms`;
      console.log([heading, ...listCauses(profile, pause)].join('\n  '));
    }
  }
}

async function runCluster(scope: TeardownScope, kind: string): Promise<string[]> {
  const isSecured = kind === 'secured';
  const rows = sentLoads.filter(
    ({ title, scene }) =>
      pattern.test(title) && values.scene.includes(scene) && (isSecured || scene !== 'accounts'),
  );
  if (rows.length === 0) return [];
  const options = { count: Number(values.servers), isSecured, isProfiled: values.profile };
  const cluster = await NeighbourCluster.start(scope, options);
  const takeReport = await startNeighbour(scope, cluster);
  const facts = createFacts(1);
  const build = (scene: SceneName): Promise<unknown> => scenes[scene](cluster, facts);
  const share = Number(values.fill) / 100;
  // The quota is filled around the scenes. Without that, each can wait until a row needs it.
  const earlyScenes = new Set(share > 0 ? rows.map(row => row.scene) : []);
  for (const scene of lateScenes) earlyScenes.delete(scene);
  for (const scene of earlyScenes) await build(scene);
  const usedShare = await cluster.fillQuota(share);
  await takeReport();
  await wait(idleMs);
  const idle = await takeReport();
  const idleP99Ms = getP99Ms(idle);
  console.log(`\n${kind} cluster: ${Math.round(100 * usedShare)}% of the quota is in use`);
  console.log(`pauses are in ms of CPU time, for ${cluster.processIds.join(', ')}`);
  const problems = idle.jobs > 0 && idleP99Ms > 0 ? [] : [`${kind}: the second client did no work`];

  const ordered = Object.keys(scenes).flatMap(scene => rows.filter(row => row.scene === scene));
  const results: PhaseResult[] = [];
  const { term: firstTerm } = await cluster.readStatus();
  for (const [index, row] of ordered.entries()) {
    if (row.scene !== ordered[index - 1]?.scene && !earlyScenes.has(row.scene))
      await build(row.scene);
    results.push(...(await runRow({ cluster, facts, takeReport, idleP99Ms }, row)));
  }
  const electionCount = (await cluster.readStatus()).term - firstTerm;
  if (values.profile) await explainPauses(cluster, results);
  return [...problems, ...summarize(kind, results, electionCount)];
}

/** Prints the delays of a cluster's run, and returns its problems. */
function summarize(kind: string, results: readonly PhaseResult[], electionCount: number): string[] {
  const list = (find: typeof findProblems): string[] =>
    results.flatMap(result => find(result).map(text => `${kind}, ${result.title}: ${text}`));
  for (const delay of list(findDelays)) console.log(delay);
  const otherCount = results.reduce((rest, { elections }) => rest - elections, electionCount);
  return list(findProblems).concat(
    otherCount > 0 ? `${kind}: ${otherCount} elections between the phases` : [],
  );
}

checkChoices('cluster', values.cluster, ['unsecured', 'secured']);
checkChoices('scene', values.scene, Object.keys(scenes));
checkChoices('phase', values.phase, Object.keys(phases));
if (!sentLoads.some(({ title }) => pattern.test(title)))
  throw new Error(`no row matches ${pattern}`);
const problems: string[] = [];
for (const kind of values.cluster) {
  const scope = new TeardownScope();
  const interrupt = (): unknown => scope.end().finally(() => process.exit(130));
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  problems.push(...(await runCluster(scope, kind).finally(() => scope.end())));
}
console.log(problems.length === 0 ? '\nPassed.' : `\nFailed:\n${problems.join('\n')}`);
process.exitCode = problems.length === 0 ? 0 : 1;
