import { z } from 'zod';
import { formatAddress } from '../../../common/addresses.ts';
import type { Driver, InstanceSpec, RunId, RunningInstance } from '../../spec/driver.ts';
import { CliInstance, type PollResult } from './cli-instance.ts';
import { buildResourceName } from './container-labels.ts';
import {
  buildManifest,
  labelPrefix,
  type ManifestOptions,
  millisecondsPerSecond,
} from './kubernetes-manifest.ts';
import { retryForever } from './retry.ts';
import { runCommand } from './run-command.ts';

const retryDelayMs = 2000;
const readyTimeoutMs = 60 * 60 * 1000;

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
      await this.#listDeployments();
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  async version(): Promise<string> {
    const [clientVersion = ''] = (await kubectl(['version', '--client'])).split('\n');
    return clientVersion;
  }

  async listRunning(): Promise<readonly (RunId & RunningInstance)[]> {
    return Promise.all((await this.#listDeployments()).map(monitorDeployment));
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
        `--timeout=${readyTimeoutMs / millisecondsPerSecond}s`,
      ];
      const options = { timeoutMs: readyTimeoutMs, signal };
      await kubectl(['wait', ...args, `deployment/${name}`], options);
      return await monitorDeployment(deploymentSchema.parse(manifest));
    } catch (error) {
      await retryForever(() => deleteDeployment(name), retryDelayMs);
      throw error;
    }
  }

  async #listDeployments(): Promise<readonly KubernetesDeployment[]> {
    const selector = `${labelPrefix}home=${buildResourceName(this.#options.home)}`;
    const text = await kubectl(['get', 'deployments', '--selector', selector, '--output', 'json']);
    return listSchema(deploymentSchema).parse(JSON.parse(text)).items;
  }
}

const deleteFlags = ['--ignore-not-found', '--cascade=foreground', '--wait'];
const deleteDeployment = (name: string): Promise<string> =>
  kubectl(['delete', 'deployment', name, ...deleteFlags]);

/** Builds a selector for every run of the same instance, whichever node started it. */
function instanceSelector({ metadata }: ReturnType<typeof buildManifest>): string {
  const labels: Readonly<Record<string, string>> = metadata.labels;
  const selectorLabels = ['cluster', 'instance'].map(label => `${labelPrefix}${label}`);
  return selectorLabels.map(label => `${label}=${labels[label]}`).join();
}

async function monitorDeployment({ metadata, spec }: KubernetesDeployment): Promise<CliInstance> {
  const { name, labels } = metadata;
  const run = {
    instance: labels[`${labelPrefix}instance`] ?? '',
    epoch: Number(labels[`${labelPrefix}epoch`]),
  };
  const [podIp] = await listPodIps(run);
  const addresses = spec.template.spec.containers.flatMap(({ name: service, ports }) =>
    ports.map(({ containerPort: port }) => ({
      service,
      port,
      address: formatAddress({ host: String(podIp), port }),
    })),
  );
  const hasPodIpChanged = async (): Promise<boolean> => {
    const podIps = addresses.length === 0 ? [] : await listPodIps(run);
    return podIps.length > 0 && !podIps.includes(podIp);
  };
  const deleteOwnDeployment = () => deleteDeployment(name);
  return new CliInstance(run, addresses, {
    poll: async () => {
      if (!(await hasPodIpChanged())) return pollDeployment(name);
      // End the instance when its pod is replaced. The cluster records an instance's address only
      // at startup, so the new pod would be unreachable.
      await deleteOwnDeployment();
      return { end: { isSuccess: false, message: 'Kubernetes has replaced its pod' } };
    },
    stop: deleteOwnDeployment,
    kill: deleteOwnDeployment,
    remove: deleteOwnDeployment,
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

async function pollDeployment(name: string): Promise<PollResult> {
  const args = ['deployment', name, '--ignore-not-found', '--output', 'json'];
  const text = (await kubectl(['get', ...args])).trim();
  if (text === '')
    return { end: { isSuccess: false, message: 'the Kubernetes Deployment was deleted' } };
  const { status } = deploymentSchema.parse(JSON.parse(text));
  return {
    problem: status.availableReplicas > 0 ? '' : 'the Kubernetes Deployment is not available',
  };
}
