import { z } from 'zod';
import { formatAddress } from '../../../common/addresses.ts';
import type { Driver, InstanceSpec, RunId, RunningInstance } from '../../spec/driver.ts';
import { CliInstance, type PollResult } from './cli-instance.ts';
import { resourceName } from './container-labels.ts';
import {
  buildManifest,
  labelPrefix,
  type ManifestOptions,
  millisecondsPerSecond,
} from './kubernetes-manifest.ts';
import { retryForever } from './retry.ts';
import { runCommand } from './run-command.ts';

const retryMs = 2000;
const readyMaxMs = 60 * 60 * 1000;

const deploymentSchema = z.object({
  metadata: z.object({ name: z.string(), labels: z.record(z.string(), z.string()) }),
  status: z.object({ availableReplicas: z.number().default(0) }).default({ availableReplicas: 0 }),
  spec: z.object({
    template: z.object({
      spec: z.object({
        containers: z.array(
          z.object({
            name: z.string(),
            ports: z.array(z.object({ containerPort: z.number() })).default([]),
          }),
        ),
      }),
    }),
  }),
});
type KubernetesDeployment = z.output<typeof deploymentSchema>;
const listSchema = <Item extends z.ZodType>(item: Item) => z.object({ items: z.array(item) });
const podSchema = z.object({ status: z.object({ podIP: z.string().optional() }) });

const kubectl = (
  args: readonly string[],
  options?: Parameters<typeof runCommand>[1],
): Promise<string> => runCommand(['kubectl', ...args], options);

/** Runs each instance as a Kubernetes Deployment. Kubernetes restarts the containers itself. */
export class KubernetesDriver implements Driver {
  readonly #options: ManifestOptions;

  constructor(options: ManifestOptions) {
    this.#options = options;
  }

  async checkAvailability(): Promise<string | undefined> {
    if (this.#options.images.length === 0)
      return 'no image is allowed: workloads.allow.images is empty';
    try {
      await this.#deployments();
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  async version(): Promise<string> {
    const [client = ''] = (await kubectl(['version', '--client'])).split('\n');
    return client;
  }

  async listRunning(): Promise<readonly (RunId & RunningInstance)[]> {
    return Promise.all((await this.#deployments()).map(monitor));
  }

  async start(spec: InstanceSpec, signal: AbortSignal): Promise<RunningInstance> {
    const manifest = buildManifest(spec, this.#options);
    const { name } = manifest.metadata;
    // Delete this instance's earlier Deployments. If the node that created them has failed, nothing
    // else would stop them.
    await kubectl([
      'delete',
      'deployments',
      '--selector',
      instanceSelector(manifest),
      ...deleteFlags,
    ]);
    try {
      await kubectl(['apply', '--filename', '-'], { input: JSON.stringify(manifest) });
      const args = [
        '--for=condition=Available',
        `--timeout=${readyMaxMs / millisecondsPerSecond}s`,
      ];
      const options = { timeoutMs: readyMaxMs, signal };
      await kubectl(['wait', ...args, `deployment/${name}`], options);
      return await monitor(deploymentSchema.parse(manifest));
    } catch (error) {
      await retryForever(() => remove(name), retryMs);
      throw error;
    }
  }

  async #deployments(): Promise<readonly KubernetesDeployment[]> {
    const selector = `${labelPrefix}home=${resourceName(this.#options.home)}`;
    const text = await kubectl(['get', 'deployments', '--selector', selector, '--output', 'json']);
    return listSchema(deploymentSchema).parse(JSON.parse(text)).items;
  }
}

const deleteFlags = ['--ignore-not-found', '--cascade=foreground', '--wait'];
const remove = (name: string): Promise<string> =>
  kubectl(['delete', 'deployment', name, ...deleteFlags]);

/** Builds a selector for every run of the same instance, whichever node started it. */
function instanceSelector({ metadata }: ReturnType<typeof buildManifest>): string {
  const labels: Readonly<Record<string, string>> = metadata.labels;
  const sharedLabels = ['cluster', 'instance'].map(label => `${labelPrefix}${label}`);
  return sharedLabels.map(label => `${label}=${labels[label]}`).join();
}

async function monitor({ metadata, spec }: KubernetesDeployment): Promise<CliInstance> {
  const { name, labels } = metadata;
  const run = {
    instance: labels[`${labelPrefix}instance`] ?? '',
    epoch: Number(labels[`${labelPrefix}epoch`]),
  };
  const [host] = await listPodIps(run);
  const addresses = spec.template.spec.containers.flatMap(({ name: service, ports }) =>
    ports.map(({ containerPort: port }) => ({
      service,
      port,
      address: formatAddress({ host: String(host), port }),
    })),
  );
  const hasMoved = async (): Promise<boolean> => {
    const hosts = addresses.length === 0 ? [] : await listPodIps(run);
    return hosts.length > 0 && !hosts.includes(host);
  };
  const end = () => remove(name);
  return new CliInstance(run, addresses, {
    poll: async () => {
      if (!(await hasMoved())) return poll(name);
      // End the instance when its pod is replaced. The cluster records an instance's address only
      // at startup, so the new pod would be unreachable.
      await end();
      return { end: { isSuccess: false, message: 'Kubernetes has replaced its pod' } };
    },
    stop: end,
    kill: end,
    remove: end,
  });
}

/** Returns the pod IPs of a run. There may be two while a pod is being replaced. */
async function listPodIps({ instance, epoch }: RunId): Promise<readonly (string | undefined)[]> {
  const selector = `${labelPrefix}instance=${instance},${labelPrefix}epoch=${epoch}`;
  // Select only running pods, because terminated pods still report their IPs.
  const args = ['--selector', selector, '--field-selector', 'status.phase=Running'];
  const pods = await kubectl(['get', 'pods', ...args, '--output', 'json']);
  return listSchema(podSchema)
    .parse(JSON.parse(pods))
    .items.map(({ status }) => status.podIP);
}

async function poll(name: string): Promise<PollResult> {
  const args = ['deployment', name, '--ignore-not-found', '--output', 'json'];
  const text = (await kubectl(['get', ...args])).trim();
  if (text === '')
    return { end: { isSuccess: false, message: 'the Kubernetes Deployment was deleted' } };
  const { status } = deploymentSchema.parse(JSON.parse(text));
  return {
    problem: status.availableReplicas > 0 ? '' : 'the Kubernetes Deployment is not available',
  };
}
