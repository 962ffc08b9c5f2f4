import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { z } from 'zod';
import { formatAddress } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { StatefulSetSettings } from '../../config/stateful-set-settings.ts';

const requestTimeoutMs = 5000;

const scaleSchema = z.object({
  kind: z.literal('Scale'),
  // Kubernetes omits a count of zero.
  spec: z.object({ replicas: z.int().nonnegative().default(0) }),
  status: z.object({ selector: z.string() }),
});
const claimsSchema = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string() }),
      spec: z.object({ volumeName: z.string().optional() }),
    }),
  ),
});

/** A request to Kubernetes failed. It can be repeated. */
export class KubernetesError extends Error {}

/** Reads one StatefulSet with the service account of the pod. */
export class KubernetesApi {
  readonly #settings: StatefulSetSettings;
  readonly #origin: string;

  /** Throws a StartupError outside a pod. */
  constructor(settings: StatefulSetSettings, environment: NodeJS.Dict<string>) {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = 443 } = environment;
    if (host === undefined) {
      throw new StartupError(
        'the configuration has "statefulSet", but KUBERNETES_SERVICE_HOST is not set; run the ' +
          'server in a pod, or list the servers in "nodes"',
      );
    }
    this.#settings = settings;
    this.#origin = `https://${formatAddress({ host, port: Number(port) })}`;
  }

  async fetchReplicas(): Promise<number> {
    return (await this.#fetchScale()).spec.replicas;
  }

  /** Lists the pods that have a volume, whether or not they run. A claim is named `TEMPLATE-POD`. */
  async fetchPodsWithVolumes(): Promise<string[]> {
    // Names alone are ambiguous: `data-my-raft-7` could belong to `my-raft` or to `raft`.
    const selector = encodeURIComponent((await this.#fetchScale()).status.selector);
    const resource = `persistentvolumeclaims?labelSelector=${selector}`;
    const { items } = await this.#fetch('/api/v1', resource, claimsSchema);
    const infix = `-${this.#settings.name}-`;
    return items
      .filter(({ metadata, spec }) => spec.volumeName && metadata.name.includes(infix))
      .map(({ metadata: { name } }) => name.slice(name.lastIndexOf(infix) + 1));
  }

  #fetchScale(): Promise<z.infer<typeof scaleSchema>> {
    return this.#fetch('/apis/apps/v1', `statefulsets/${this.#settings.name}/scale`, scaleSchema);
  }

  async #fetch<Body>(group: string, resource: string, schema: z.ZodType<Body>): Promise<Body> {
    const signal = AbortSignal.timeout(requestTimeoutMs);
    try {
      // The kubelet replaces the token before it expires.
      const [token = '', ca = '', namespace = ''] = await Promise.all(
        ['token', 'ca.crt', 'namespace'].map(async name =>
          (await readFile(join(this.#settings.serviceAccount, name), 'utf8')).trim(),
        ),
      );
      const url = `${this.#origin}${group}/namespaces/${namespace}/${resource}`;
      const headers = { authorization: `Bearer ${token}`, accept: 'application/json' };
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        get(url, { ca, headers, signal }, resolve).on('error', reject);
      });
      const body = await readText(response);
      if (response.statusCode !== 200) throw new Error(describeRefusal(response, body));
      const { data } = schema.safeParse(JSON.parse(body));
      if (data === undefined) throw new Error('the response has an unknown form');
      return data;
    } catch (cause) {
      const reason = signal.aborted ? 'the request timed out' : (cause as Error).message;
      throw new KubernetesError(
        `cannot read ${resource.split('?')[0]} from Kubernetes: ${reason}`,
        { cause },
      );
    }
  }
}

function describeRefusal({ statusCode }: IncomingMessage, body: string): string {
  const [, message] = /"message": ?("(?:[^"\\]|\\.){0,500}")/.exec(body) ?? [];
  return message === undefined ? `status ${statusCode}` : JSON.parse(message);
}
