import { z } from 'zod';
import { formatAddress } from '../../../common/addresses.ts';
import type { Driver, Running, Start, Work } from '../../spec/driver.ts';
import { CommandedInstance, type Sight } from './cli-instance.ts';
import { nameFor } from './container-labels.ts';
import {
  labelPrefix,
  type ManifestOptions,
  manifestOf,
  millisecondsPerSecond,
} from './kubernetes-manifest.ts';
import { untilDone } from './retry.ts';
import { runCommand } from './run-command.ts';

const retryMs = 2000;
const readyMaxMs = 60 * 60 * 1000;

const deploymentShape = z.object({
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
type KubernetesDeployment = z.output<typeof deploymentShape>;
const listShape = <Item extends z.ZodType>(item: Item) => z.object({ items: z.array(item) });
const podShape = z.object({ status: z.object({ podIP: z.string().optional() }) });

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

  async problem(): Promise<string | undefined> {
    if (this.#options.images.length === 0) return 'no image is allowed';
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

  async found(): Promise<readonly (Start & Running)[]> {
    return Promise.all((await this.#deployments()).map(follow));
  }

  async start(work: Work, isUnwanted: AbortSignal): Promise<Running> {
    const manifest = manifestOf(work, this.#options);
    const { name } = manifest.metadata;
    // Delete earlier runs first: if their node was lost, they would otherwise run forever.
    await kubectl(['delete', 'deployments', '--selector', othersOf(manifest), ...thoroughly]);
    try {
      await kubectl(['apply', '--filename', '-'], { input: JSON.stringify(manifest) });
      const wanted = [
        '--for=condition=Available',
        `--timeout=${readyMaxMs / millisecondsPerSecond}s`,
      ];
      const options = { timeoutMs: readyMaxMs, signal: isUnwanted };
      await kubectl(['wait', ...wanted, `deployment/${name}`], options);
      return await follow(deploymentShape.parse(manifest));
    } catch (error) {
      await untilDone(() => remove(name), retryMs);
      throw error;
    }
  }

  async #deployments(): Promise<readonly KubernetesDeployment[]> {
    const mine = `${labelPrefix}home=${nameFor(this.#options.home)}`;
    const text = await kubectl(['get', 'deployments', '--selector', mine, '--output', 'json']);
    return listShape(deploymentShape).parse(JSON.parse(text)).items;
  }
}

const thoroughly = ['--ignore-not-found', '--cascade=foreground', '--wait'];
const remove = (name: string): Promise<string> =>
  kubectl(['delete', 'deployment', name, ...thoroughly]);

/** Builds a selector for every run of the same instance, whichever node started it. */
function othersOf({ metadata }: ReturnType<typeof manifestOf>): string {
  const labels: Readonly<Record<string, string>> = metadata.labels;
  const shared = ['cluster', 'instance'].map(label => `${labelPrefix}${label}`);
  return shared.map(label => `${label}=${labels[label]}`).join();
}

async function follow({ metadata, spec }: KubernetesDeployment): Promise<CommandedInstance> {
  const { name, labels } = metadata;
  const start = {
    instance: labels[`${labelPrefix}instance`] ?? '',
    epoch: Number(labels[`${labelPrefix}epoch`]),
  };
  const [host] = await hostsOf(start);
  const addresses = spec.template.spec.containers.flatMap(({ name: service, ports }) =>
    ports.map(({ containerPort: port }) => ({
      service,
      port,
      address: formatAddress({ host: String(host), port }),
    })),
  );
  const hasMoved = async (): Promise<boolean> => {
    const hosts = addresses.length === 0 ? [] : await hostsOf(start);
    return hosts.length > 0 && !hosts.includes(host);
  };
  const end = () => remove(name);
  return new CommandedInstance(start, addresses, {
    look: async () => {
      if (!(await hasMoved())) return look(name);
      // The new pod would be unreachable, because the cluster records a run's address only once.
      await end();
      return { end: { isSuccess: false, message: 'Kubernetes has replaced its pod' } };
    },
    stop: end,
    kill: end,
    remove: end,
  });
}

/** Returns the pod IPs of a run. There may be two while a pod is being replaced. */
async function hostsOf({ instance, epoch }: Start): Promise<readonly (string | undefined)[]> {
  const selector = `${labelPrefix}instance=${instance},${labelPrefix}epoch=${epoch}`;
  // Select only running pods, because terminated pods still report their IPs.
  const wanted = ['--selector', selector, '--field-selector', 'status.phase=Running'];
  const pods = await kubectl(['get', 'pods', ...wanted, '--output', 'json']);
  return listShape(podShape)
    .parse(JSON.parse(pods))
    .items.map(({ status }) => status.podIP);
}

async function look(name: string): Promise<Sight> {
  const wanted = ['deployment', name, '--ignore-not-found', '--output', 'json'];
  const text = (await kubectl(['get', ...wanted])).trim();
  if (text === '')
    return { end: { isSuccess: false, message: 'the Kubernetes Deployment was deleted' } };
  const { status } = deploymentShape.parse(JSON.parse(text));
  return {
    problem: status.availableReplicas > 0 ? '' : 'the Kubernetes Deployment is not available',
  };
}
