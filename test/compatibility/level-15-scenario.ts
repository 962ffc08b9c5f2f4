import type { TestCluster } from '../fixtures/test-cluster.ts';
import { claim, reportSteps, start } from './level-14-scenario.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature level 15: streams and their grants, consumers, and steered steps. The
 * restore of the recorded backup covers histories and the jump of the counters. Recorded responses
 * are matched by position, so append new requests at the end of `probeLevel15`.
 */

export async function writeLevel15(cluster: TestCluster, name: string): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await writeStreams(http, name);
  await steerSteps(http, `${name}-steered`);
  return http.exchanges;
}

async function writeStreams(http: RecordingClient, name: string): Promise<void> {
  const append = (query: string) =>
    http.send<{ last: number }>(`POST /put_all?stream=${name}/${query}`, [{ name }, { query }]);
  const { last } = await append('a&after=0');
  await append('b');
  await append(`a&after=${last}`);
  const then = [
    { op: 'open_consumer', name, prefix: `${name}/` },
    { op: 'move_consumer', name, from: 0, next: last + 1 },
    { op: 'open_consumer', name: `${name}-removed`, stream: `${name}/a` },
    { op: 'remove_consumer', name: `${name}-removed` },
  ];
  await http.send('POST /v1/txn', { then });
  await http.send(`PUT /v1/auth/roles/${name}-streams`, { grants: [`journal:read:${name}/`] });
}

/** Leaves a job whose sleep was ended early, and which was then retried from its last step. */
async function steerSteps(http: RecordingClient, id: string): Promise<void> {
  await http.send('POST /v1/jobs', { id, queue: id, payload: null });
  const [job] = await claim(http, id);
  await reportSteps(http, job, { action: 'sleep', name: 'cool-off', delayMs: 86_400_000 });
  await http.send(`POST /v1/jobs/${id}/promote?step=cool-off`);
  for (const name of ['charge', 'ship'])
    await reportSteps(http, job, start(name), { action: 'complete', name, result: name });
  await http.send(`POST /v1/jobs/${id}/fail`, { token: job?.token, error: 'lost', retry: false });
  await http.send(`POST /v1/jobs/${id}/retry?from=ship`);
}

/** Reads what `writeLevel15` wrote, then continues to write on top of it. */
export async function probeLevel15(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await http.send('GET /v1/streams');
  await http.send('GET /v1/consumers');
  await http.send('GET /v1/auth/roles');
  for (const name of ['snapshot', 'tail']) {
    await http.send(`GET /v1/entries?stream=${name}/a&order=descend`);
    await http.send(`GET /v1/entries?prefix=${name}/&grouped=true`);
    await http.attempt(`POST /put_all?stream=${name}/a&after=0`, [{}]);
    await http.send(`GET /v1/jobs/${name}-steered/steps`);
  }
  return [...http.exchanges, ...(await writeLevel15(cluster, 'new'))];
}
