import { setTimeout as wait } from 'node:timers/promises';
import { ServerCalls } from '../../client/connection/server-calls.ts';
import type { ServerAddress } from '../../client/connection/server-connection.ts';
import { ServerDirectory } from '../../client/connection/server-directory.ts';
import { changeMembers } from '../../client/write/change-members.ts';
import { addressText, formatAddress } from '../../common/addresses.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Level } from '../../common/events/messages.ts';
import type { MemberChange, NodeId } from '../../common/types.ts';
import { type OwnHost, withOwnHost } from '../../config/environment.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { watchConfiguration } from '../../config/watch-configuration.ts';

const attemptMs = 5000;
/** Retry delays. A change rejected as unsafe waits longer, so that more servers can come up. */
const pauseMs = 1000;
const refusedPauseMs = 5000;

type Nodes = LoadedConfiguration['nodes'];

/** Returns the membership changes that turn the server list `before` into `after`. */
function differenceOf(before: Nodes, after: Nodes): MemberChange[] {
  const put = Object.entries(after)
    .filter(([id, node]) => {
      const old = before[id];
      return old === undefined || addressText(old) !== addressText(node);
    })
    .map(([id, node]) => ({
      type: 'put' as const,
      id: id as NodeId,
      address: formatAddress(node),
    }));
  const removed = Object.keys(before).filter(id => after[id] === undefined);
  return [...put, ...removed.map(id => ({ type: 'remove' as const, id: id as NodeId }))];
}

/** Settings that a server reads only at startup. */
const readAtStart = [
  'clusterName',
  'dataDirectory',
  'timing',
  'limits',
  'retention',
  'workloads',
  'allowedHosts',
] as const;

/** Returns a warning about changed settings that need a restart, or undefined if there are none. */
function ignoredSentence(
  before: LoadedConfiguration,
  after: LoadedConfiguration,
): string | undefined {
  const fields = readAtStart.filter(
    field => JSON.stringify(before[field]) !== JSON.stringify(after[field]),
  );
  if (fields.length === 0) return undefined;
  const name = fields.includes('clusterName')
    ? `; the server will then reject its data directory, which belongs to "${before.clusterName}"`
    : '';
  return (
    `the configuration file changed ${fields.join(', ')}, which takes effect after a ` +
    `restart${name}`
  );
}

/** The part of a running server that `ConfigReloader` uses. */
export type FollowedServer = {
  addresses(): readonly ServerAddress[];
  say(level: Level, text: string): void;
  /** Publishes the pending membership changes in the server's status. */
  showOpenChanges(sentences: readonly string[]): void;
};

/**
 * Watches the configuration file and proposes edits of its server list as membership changes.
 *
 * Only the difference from the file's previous contents is proposed. A stale file on one machine
 * therefore cannot undo changes made elsewhere, and servers that share a file propose the same
 * change. A failed proposal is retried until it succeeds or the edit is reverted.
 */
export class FileFollower {
  readonly #started: LoadedConfiguration;
  readonly #server: FollowedServer;
  readonly #own: OwnHost;
  readonly #unwatch: () => void;
  /** The server list at startup or at the last accepted proposal. */
  #told: Nodes;
  #wanted: Nodes;
  #isBusy = false;
  #isStopped = false;
  #pause = new AbortController();
  /** The last message logged per topic, so that saving the file again does not repeat it. */
  readonly #said = new Map<string, string>();

  constructor(configuration: LoadedConfiguration, server: FollowedServer, own: OwnHost) {
    this.#started = configuration;
    this.#server = server;
    this.#own = own;
    this.#told = configuration.nodes;
    this.#wanted = withOwnHost(configuration.nodes, own);
    this.#said.set('warnings', configuration.warnings.join('; '));
    this.#unwatch = watchConfiguration(configuration.path, {
      changed: changed => this.#changed(changed),
      invalid: sentence => {
        this.#sayOnce(
          'invalid',
          'warn',
          `${sentence}; the membership is unchanged until the file is fixed`,
        );
      },
    });
    this.#goOn();
  }

  stop(): void {
    this.#isStopped = true;
    this.#unwatch();
    this.#pause.abort();
  }

  #changed(changed: LoadedConfiguration): void {
    this.#said.delete('invalid');
    this.#sayOnce('ignored', 'warn', ignoredSentence(this.#started, changed));
    this.#sayOnce('warnings', 'warn', changed.warnings.join('; '));
    this.#wanted = withOwnHost(changed.nodes, this.#own);
    this.#pause.abort();
    this.#goOn();
  }

  #goOn(): void {
    this.#propose().catch((error: Error) => this.#server.say('error', `${error.stack}`));
  }

  async #propose(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    while (!this.#isStopped) {
      const wanted = this.#wanted;
      const changes = differenceOf(this.#told, wanted);
      if (changes.length === 0) break;
      this.#pause = new AbortController();
      const open = await this.#tell(changes);
      if (open === undefined) this.#told = wanted;
      else await this.#wait(open);
    }
    this.#isBusy = false;
    this.#said.delete('open');
    this.#server.showOpenChanges([]);
  }

  /** Proposes the changes. Returns undefined if accepted, otherwise the reason and retry delay. */
  async #tell(changes: readonly MemberChange[]): Promise<OpenChange | undefined> {
    const text = changes.map(changeText).join(', ');
    const directory = new ServerDirectory(this.#started.clusterName, this.#server.addresses());
    try {
      await changeMembers(new ServerCalls(directory), changes, attemptMs);
      this.#server.say(
        'info',
        `the cluster accepted a membership change from the configuration file: ${text}`,
      );
      return undefined;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      const wish = `the configuration file requests ${text}`;
      return error.code === 'unsafeChange'
        ? { sentence: `${wish}: rejected, ${error.message}`, pauseMs: refusedPauseMs }
        : { sentence: `${wish}: ${error.message}; retrying`, pauseMs };
    } finally {
      directory.close();
    }
  }

  async #wait({ sentence, pauseMs: ms }: OpenChange): Promise<void> {
    this.#sayOnce('open', 'warn', sentence);
    this.#server.showOpenChanges([sentence]);
    await wait(ms, undefined, { signal: this.#pause.signal }).catch(() => undefined);
  }

  #sayOnce(about: string, level: Level, text: string | undefined): void {
    if (text === undefined || text === '') this.#said.delete(about);
    else if (this.#said.get(about) !== text) {
      this.#said.set(about, text);
      this.#server.say(level, text);
    }
  }
}

type OpenChange = { readonly sentence: string; readonly pauseMs: number };

const changeText = (change: MemberChange): string =>
  change.type === 'put' ? `${change.id} at ${change.address}` : `removal of ${change.id}`;
