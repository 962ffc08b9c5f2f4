import { z } from 'zod';
import type { Labels, ResourceOwner } from '../container/container-labels.ts';
import { type CommandOptions, runCommand } from '../container/run-command.ts';
import { buildHomeLabels, toSelector } from './names.ts';
import { type KubernetesObject, objectSchema } from './objects.ts';

/* Commands for the cluster and namespace of kubectl's current context. */

export const workloadKinds = 'deployments,jobs';
/** With foreground deletion, a workload exists until its pods have stopped. */
const deleteFlags = ['--ignore-not-found', '--cascade=foreground'];

const listSchema = z.object({ items: z.array(objectSchema) });
const eventListSchema = z.object({
  items: z.array(z.object({ reason: z.string().default(''), message: z.string().default('') })),
});

export const kubectl = (args: readonly string[], options?: CommandOptions): Promise<string> =>
  runCommand(['kubectl', ...args], options);

export async function listObjects(kinds: string, labels: Labels): Promise<KubernetesObject[]> {
  const output = await kubectl(['get', kinds, toSelector(labels), '--output=json']);
  return listSchema.parse(JSON.parse(output)).items;
}

export const listWorkloads = (owner: ResourceOwner): Promise<KubernetesObject[]> =>
  listObjects(workloadKinds, buildHomeLabels(owner));

/** Returns the objects of the list that exist. */
export async function findObjects(objects: readonly object[]): Promise<KubernetesObject[]> {
  if (objects.length === 0) return [];
  const args = ['get', '--filename=-', '--ignore-not-found', '--output=json'];
  const output = (await kubectl(args, toInput(objects))).trim();
  const result = JSON.parse(output || '{"items":[]}');
  return listSchema.parse('items' in result ? result : { items: [result] }).items;
}

export const toInput = (items: readonly object[]): CommandOptions => ({
  input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
});

/** Returns the latest warning about an object, such as a volume that cannot be mounted. */
export async function readWarning({ metadata }: KubernetesObject): Promise<string | undefined> {
  const selector = `--field-selector=type=Warning,involvedObject.name=${metadata.name}`;
  const output = await kubectl(['get', 'events', selector, '--output=json']);
  const event = eventListSchema.parse(JSON.parse(output)).items.at(-1);
  return event && `${event.reason}: ${event.message}`;
}

/** Stops the pods within their grace period. Returns without waiting for them. */
export const stopRun = (labels: Labels): Promise<unknown> =>
  kubectl(['delete', workloadKinds, toSelector(labels), ...deleteFlags, '--wait=false']);

export async function killRun(labels: Labels): Promise<void> {
  await stopRun(labels);
  // A grace period of 0 would remove the pod from the API before its containers have stopped.
  await kubectl(['delete', 'pods', toSelector(labels), '--grace-period=1', '--wait=false']);
}

/** Deletes the workloads with these labels and their files, and waits until the pods have stopped. */
export const removeRuns = (labels: Labels, options?: CommandOptions): Promise<unknown> =>
  kubectl(['delete', `${workloadKinds},secrets`, toSelector(labels), ...deleteFlags], options);
