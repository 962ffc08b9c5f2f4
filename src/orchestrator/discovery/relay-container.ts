import { createHash } from 'node:crypto';
import { chmodSync, copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Container } from 'dockerode';
import { packageRoot } from '../../common/platform/package.ts';
import type { NetworkMember } from '../../machines/services/networks.ts';
import { type ContainerEngine, isNotFoundError } from '../drivers/container/container-engine.ts';
import { buildResourceName, type ResourceOwner } from '../drivers/container/container-labels.ts';
import { ensureRelayImage } from '../drivers/container/empty-image.ts';
import { getSharedNetworkName } from '../drivers/container/network-provider.ts';
import { type DialRemote, RelayLink } from './relay-link.ts';
import { relayProtocolVersion } from './relay-protocol.ts';
import { buildRelayRequest, relayProgramName } from './relay-runtime.ts';
import { buildDiscoveryLabels, discoveryLabels } from './shared-networks.ts';

export type RelayContext = {
  readonly engine: ContainerEngine;
  readonly owner: ResourceOwner;
  readonly deployment: string;
  readonly dialRemote: DialRemote;
};

const connectTimeoutMs = 30_000;
const connectPollMs = 25;
const exitPollMs = 1000;
const outputMaxChars = 300;

/**
 * The container that holds a service's names on this server. It outlives the service's instances and
 * the agent, because clients such as nginx resolve a name only once.
 */
export class RelayContainer {
  link: RelayLink | undefined;
  /** The engine's names for the networks that the relay has joined. */
  networks: readonly string[] = [];
  readonly #context: RelayContext;
  readonly #service: string;
  readonly #name: string;
  readonly #folder: string;
  #settings: string | undefined;

  constructor(context: RelayContext, service: string) {
    const { owner, deployment } = context;
    this.#context = context;
    this.#service = service;
    this.#name = buildResourceName(owner, 'relay', hash([deployment, service]), service);
    this.#folder = join(owner.folder, '.relays', this.#name);
  }

  /** Starts the relay, unless it is running with these networks and names. */
  async ensure({ networks }: NetworkMember): Promise<void> {
    const { owner, deployment, dialRemote } = this.#context;
    const settings = hash([relayProtocolVersion, networks]);
    if (settings === this.#settings && this.link?.isConnected === true) return;
    mkdirSync(this.#folder, { recursive: true });
    chmodSync(this.#folder, 0o755);
    this.link ??= await RelayLink.listen(this.#folder, dialRemote);
    const attachments = networks.map(network => ({
      network: getSharedNetworkName(owner, deployment, network),
      aliases: [...new Set([this.#service, ...network.aliases])],
    }));
    const info = await this.#container.inspect().catch(ignoreNotFound);
    if (info?.State.Running !== true || info.Config.Labels[discoveryLabels.settings] !== settings) {
      if (info !== undefined) await this.#removeContainer();
      await this.#start(settings, attachments);
    }
    this.networks = attachments.map(({ network }) => network);
    await this.#waitUntilConnected(this.link);
    this.#settings = settings;
  }

  async remove(): Promise<void> {
    await this.#removeContainer();
    this.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Stops serving the relay, which keeps running. */
  close(): void {
    this.link?.close();
    this.link = undefined;
  }

  get #container(): Container {
    return this.#context.engine.api.getContainer(this.#name);
  }

  async #removeContainer(): Promise<void> {
    this.#settings = undefined;
    await this.#container.remove({ force: true }).catch(ignoreNotFound);
  }

  async #start(
    settings: string,
    [first, ...others]: readonly { readonly network: string; readonly aliases: string[] }[],
  ): Promise<void> {
    if (first === undefined) throw new Error(`${this.#service} joins no network`);
    const { engine, owner, deployment } = this.#context;
    const programPath = join(this.#folder, relayProgramName);
    copyFileSync(new URL('dist/relay.js', packageRoot), programPath);
    chmodSync(programPath, 0o644);
    const labels = {
      ...buildDiscoveryLabels(owner, deployment),
      [discoveryLabels.service]: this.#service,
      [discoveryLabels.settings]: settings,
    };
    const options = { name: this.#name, labels, folder: this.#folder, ...first };
    await ensureRelayImage(engine);
    const container = await engine.api.createContainer(await buildRelayRequest(options));
    for (const { network, aliases } of others) {
      const request = { Container: container.id, EndpointConfig: { Aliases: aliases } };
      await engine.api.getNetwork(network).connect(request);
    }
    await container.start();
  }

  async #waitUntilConnected(link: RelayLink): Promise<void> {
    const deadlineMs = performance.now() + connectTimeoutMs;
    let inspectAtMs = performance.now() + exitPollMs;
    while (!link.isConnected) {
      await wait(connectPollMs);
      if (performance.now() < inspectAtMs) continue;
      inspectAtMs = performance.now() + exitPollMs;
      const { State } = await this.#container.inspect();
      if (!State.Running) {
        const output = await this.#container.logs({ stderr: true });
        const printable = output.toString('latin1').replace(/[^ -~]+/g, ' ');
        throw new Error(`exit code ${State.ExitCode}:${printable.slice(0, outputMaxChars)}`);
      }
      if (performance.now() > deadlineMs) throw new Error('it did not connect to the agent');
    }
  }
}

const hash = (value: unknown): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12);

export function ignoreNotFound(error: unknown): undefined {
  if (!isNotFoundError(error)) throw error;
}
