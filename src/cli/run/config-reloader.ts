import { setTimeout as wait } from 'node:timers/promises';
import { ServerCalls } from '../../client/connection/server-calls.ts';
import type { ServerAddress } from '../../client/connection/server-connection.ts';
import { ServerDirectory } from '../../client/connection/server-directory.ts';
import { buildClientSecurity } from '../../client/create-client.ts';
import { changeMembers, planVoting } from '../../client/write/change-members.ts';
import { encodeAddress, formatAddress } from '../../common/addresses.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { EventLevel } from '../../common/events/messages.ts';
import type { MemberChange, NodeId } from '../../common/types.ts';
import { type HostOverride, withOwnHost } from '../../config/environment.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { listRestartSettings } from '../../config/restart-settings.ts';
import { watchConfiguration } from '../../config/watch-configuration.ts';
import { EditGuard } from './edit-guard.ts';
import { describeHeldEdit, fetchLeaderConfig, fetchListedServers } from './held-edit.ts';

const proposalTimeoutMs = 5000;
/**
 * Delays before a failed membership change is retried. A change that was rejected as unsafe waits
 * longer, to give more servers time to start.
 */
const retryDelayMs = 1000;
const rejectedRetryDelayMs = 5000;
/** Interval at which the voters are asked again whether they have a held edit. */
const heldRetryDelayMs = 2000;

type ServerList = LoadedConfiguration['nodes'];

/** Returns the membership changes that turn the server list `before` into `after`. */
function diffMembers(before: ServerList, after: ServerList): MemberChange[] {
  const updates = Object.entries(after).flatMap(([name, node]): MemberChange[] => {
    const id = name as NodeId;
    const put = { type: 'put', id, address: formatAddress(node) } as const;
    const oldNode = before[id];
    if (oldNode === undefined) return [put, ...planVoting(id, node.voter)];
    const isVoter = node.voter !== false;
    return [
      ...(encodeAddress(oldNode) === encodeAddress(node) ? [] : [put]),
      ...planVoting(id, isVoter === (oldNode.voter !== false) ? undefined : isVoter),
    ];
  });
  const removedIds = Object.keys(before).filter(id => after[id] === undefined);
  return [...updates, ...removedIds.map(id => ({ type: 'remove' as const, id: id as NodeId }))];
}

/** Returns a warning about changed settings that need a restart, or undefined if there are none. */
function formatRestartWarning(
  before: LoadedConfiguration,
  after: LoadedConfiguration,
): string | undefined {
  const fields = listRestartSettings(before, after);
  if (fields.length === 0) return undefined;
  const clusterNameWarning = fields.includes('clusterName')
    ? `; the server will then reject its data directory, which belongs to "${before.clusterName}"`
    : '';
  return (
    `the configuration file changed ${fields.join(', ')}, which takes effect after a ` +
    `restart${clusterNameWarning}`
  );
}

/** The part of a running server that `ConfigReloader` uses. */
export type ReloadableServer = {
  addresses(): readonly ServerAddress[];
  say(level: EventLevel, text: string): void;
  /** Publishes the pending membership changes in the server's status. */
  showOpenChanges(messages: readonly string[]): void;
  /** Applies the file's `workloads.allow`. Returns whether it changed. */
  updateAllowList?(configuration: LoadedConfiguration): boolean;
  /** Applies this server's `priority` and `zone` in the file. */
  updateOwnSettings?(configuration: LoadedConfiguration): void;
};

/**
 * Watches the configuration file and proposes edits of its server list as membership changes.
 *
 * Only the difference from the file's previous contents is proposed. A stale file on one machine
 * therefore cannot undo changes made elsewhere, and servers that share a file propose the same
 * change. A failed proposal is retried until it succeeds or the edit is reverted. `EditGuard`
 * holds an edit that would displace most members.
 */
export class ConfigReloader {
  readonly #startupConfiguration: LoadedConfiguration;
  readonly #server: ReloadableServer;
  readonly #ownHost: HostOverride;
  readonly #stopWatching: () => void;
  readonly #guard: EditGuard;
  #heldEdit: ConditionReport | undefined;
  #invalidFile: ConditionReport | undefined;
  /** The server list at startup or at the last accepted proposal. */
  #acceptedServers: ServerList;
  #desiredServers: ServerList;
  #isProposing = false;
  #isStopped = false;
  #retryDelayController = new AbortController();
  /** The last message logged per topic, so that saving the file again does not repeat it. */
  readonly #lastMessageByTopic = new Map<string, string>();

  constructor(configuration: LoadedConfiguration, server: ReloadableServer, ownHost: HostOverride) {
    this.#startupConfiguration = configuration;
    this.#server = server;
    this.#ownHost = ownHost;
    this.#guard = new EditGuard(ownHost.id);
    this.#acceptedServers = configuration.nodes;
    this.#desiredServers = withOwnHost(configuration.nodes, ownHost);
    this.#lastMessageByTopic.set('warnings', configuration.warnings.join('; '));
    this.#stopWatching = watchConfiguration(configuration.path, {
      changed: changed => this.#onChange(changed),
      invalid: message => {
        const cause = `the configuration file of ${ownHost.id} is no longer valid: ${message}`;
        this.#invalidFile = { code: 'configurationInvalid', cause };
        this.#logOnce(
          'invalid',
          'warn',
          `${message}; the membership is unchanged until the file is fixed`,
        );
      },
    });
    this.#startProposing();
  }

  listConditions(): ConditionReport[] {
    return [this.#heldEdit, this.#invalidFile].filter(report => report !== undefined);
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopWatching();
    this.#retryDelayController.abort();
  }

  #onChange(newConfiguration: LoadedConfiguration): void {
    this.#invalidFile = undefined;
    this.#lastMessageByTopic.delete('invalid');
    this.#logOnce(
      'ignored',
      'warn',
      formatRestartWarning(this.#startupConfiguration, newConfiguration),
    );
    this.#logOnce('warnings', 'warn', newConfiguration.warnings.join('; '));
    if (this.#server.updateAllowList?.(newConfiguration))
      this.#server.say('info', 'applied workloads.allow from the configuration file');
    this.#server.updateOwnSettings?.(newConfiguration);
    // The `nodes` of a StatefulSet are only seeds. A change to or from one needs a restart.
    if (this.#startupConfiguration.statefulSet || newConfiguration.statefulSet) return;
    this.#desiredServers = withOwnHost(newConfiguration.nodes, this.#ownHost);
    this.#retryDelayController.abort();
    this.#startProposing();
  }

  #startProposing(): void {
    this.#propose().catch((error: Error) => this.#server.say('error', `${error.stack}`));
  }

  async #propose(): Promise<void> {
    if (this.#isProposing) return;
    this.#isProposing = true;
    while (!this.#isStopped) {
      const desiredServers = this.#desiredServers;
      const changes = diffMembers(this.#acceptedServers, desiredServers);
      if (changes.length === 0) break;
      this.#retryDelayController = new AbortController();
      const pendingChange = await this.#submit(changes);
      if (pendingChange === undefined) this.#acceptedServers = desiredServers;
      else await this.#waitBeforeRetry(pendingChange);
    }
    this.#isProposing = false;
    this.#guard.reset();
    this.#heldEdit = undefined;
    this.#lastMessageByTopic.delete('open');
    this.#server.showOpenChanges([]);
  }

  /** Proposes the changes. Returns undefined if accepted, otherwise the reason and retry delay. */
  async #submit(changes: readonly MemberChange[]): Promise<PendingChange | undefined> {
    const text = changes.map(formatChange).join(', ');
    const security = buildClientSecurity(this.#startupConfiguration, {
      identity: { kind: 'server', name: this.#ownHost.id },
    });
    let directory: ServerDirectory | undefined;
    try {
      directory = new ServerDirectory(
        this.#startupConfiguration.clusterName,
        this.#server.addresses(),
        security,
      );
      const calls = new ServerCalls(directory);
      this.#heldEdit = await this.#findHold(calls, changes);
      // A held edit is not a pending change, for which the commands that confirm it would wait.
      if (this.#heldEdit !== undefined) return { pauseMs: heldRetryDelayMs };
      await changeMembers(calls, changes, proposalTimeoutMs);
      this.#server.say(
        'info',
        `the cluster accepted a membership change from the configuration file: ${text}`,
      );
      return undefined;
    } catch (error) {
      // A StartupError means that the certificate files are unusable, as while they are replaced.
      if (!(error instanceof ClusterError || error instanceof StartupError)) throw error;
      const prefix = `the configuration file requests ${text}`;
      return error instanceof ClusterError && error.code === 'unsafeChange'
        ? { message: `${prefix}: rejected, ${error.message}`, pauseMs: rejectedRetryDelayMs }
        : { message: `${prefix}: ${error.message}; retrying`, pauseMs: retryDelayMs };
    } finally {
      directory?.close();
    }
  }

  async #findHold(
    calls: ServerCalls,
    changes: readonly MemberChange[],
  ): Promise<ConditionReport | undefined> {
    const config = await fetchLeaderConfig(calls, proposalTimeoutMs);
    const fetchFile = (voter: string) => fetchListedServers(calls, voter);
    const held = await this.#guard.check(changes, config, fetchFile, performance.now());
    return held && describeHeldEdit(held, this.#ownHost.id, this.#startupConfiguration.path);
  }

  async #waitBeforeRetry({ message, pauseMs: ms }: PendingChange): Promise<void> {
    this.#logOnce('open', 'warn', message);
    this.#server.showOpenChanges(message === undefined ? [] : [message]);
    await wait(ms, undefined, { signal: this.#retryDelayController.signal }).catch(() => undefined);
  }

  #logOnce(topic: string, level: EventLevel, text: string | undefined): void {
    if (text === undefined || text === '') this.#lastMessageByTopic.delete(topic);
    else if (this.#lastMessageByTopic.get(topic) !== text) {
      this.#lastMessageByTopic.set(topic, text);
      this.#server.say(level, text);
    }
  }
}

type PendingChange = { readonly message?: string; readonly pauseMs: number };

function formatChange(change: MemberChange): string {
  if (change.type === 'put') return `${change.id} at ${change.address}`;
  if (change.type === 'setVoter')
    return `${change.id} as a ${change.isVoter ? 'voter' : 'non-voter'}`;
  return `removal of ${change.id}`;
}
