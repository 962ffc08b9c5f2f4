import type { ForwardedToken } from '../transport/wire/access.ts';
import { assertForwardable, type ClientSecurity } from './connection/client-credentials.ts';
import { LeaderFinder } from './connection/leader-finder.ts';
import { ServerCalls } from './connection/server-calls.ts';
import type { ServerAddress, Shortcuts } from './connection/server-connection.ts';
import { ServerDirectory } from './connection/server-directory.ts';
import { WriteLanes } from './write/write-lanes.ts';

export type ClusterClientOptions = {
  /** Must match `clusterName` in the configuration of the servers. */
  readonly clusterName: string;
  /** Seed servers, at least one. The client discovers the other members from them. */
  readonly servers: readonly ServerAddress[];
  /**
   * Backpressure limit in bytes for unacknowledged writes. Further writes fail with `overloaded`.
   * `connect()` uses `limits.uncommittedMaxBytes`.
   */
  readonly pendingMaxBytes: number;
  /**
   * Milliseconds without progress on pending writes before the client looks for a new leader.
   * `connect()` uses `timing.electionMs`.
   */
  readonly stallMs: number;
  /**
   * Opens the write session immediately. If false, as with `connect()`, the first write opens it,
   * so a read-only client appends nothing to the log.
   */
  readonly connectsAtOnce: boolean;
  /** Token and TLS settings, such as `{ token, ca }`. Without them, the client uses plaintext. */
  readonly security?: ClientSecurity | undefined;
};

/** Connections to all servers, with their write sessions. */
export type ClusterLink = {
  readonly directory: ServerDirectory;
  readonly finder: LeaderFinder;
  readonly calls: ServerCalls;
  readonly writes: WriteLanes;
};

/**
 * The connections and write sessions that a client shares with the clients derived from it by
 * `withToken`. While security is being enabled, the main link may use plaintext and an anonymous
 * session, so requests with a forwarded token use a second link.
 */
export class ClusterLinks {
  readonly main: ClusterLink;
  readonly all: ClusterLink[] = [];
  readonly #options: ClusterClientOptions;
  readonly #shortcuts: Shortcuts;
  #forwardingLink: ClusterLink | undefined;

  constructor(options: ClusterClientOptions, shortcuts: Shortcuts = {}) {
    this.#shortcuts = shortcuts;
    this.#options = options;
    this.main = this.#openLink(false);
    if (options.connectsAtOnce) this.main.writes.main.start();
  }

  get leader(): string | undefined {
    return this.#forwardingLink?.writes.main.leader ?? this.main.writes.main.leader;
  }

  /** Returns the link that can carry the token. Throws a ClusterError if there is none. */
  select(token: ForwardedToken): ClusterLink {
    if (!token) return this.main;
    assertForwardable(token, this.main.directory.credentials);
    return this.forwarding;
  }

  /** The link for requests with forwarded credentials, which always uses TLS. */
  get forwarding(): ClusterLink {
    const { credentials, isClosed } = this.main.directory;
    if (credentials?.hasToken || isClosed) return this.main;
    this.#forwardingLink ??= this.#openLink(true);
    return this.#forwardingLink;
  }

  setSeeds(seeds: readonly ServerAddress[]): void {
    for (const { directory } of this.all) directory.setSeeds(seeds);
  }

  close(): void {
    for (const { writes, directory } of this.all) {
      writes.close();
      directory.close();
    }
  }

  #openLink(forwardsTokens: boolean): ClusterLink {
    const { clusterName, security, pendingMaxBytes, stallMs } = this.#options;
    // The seed servers may have left the cluster since the main link was opened.
    const seeds = forwardsTokens ? this.main.directory.addresses : this.#options.servers;
    const credentialStore = forwardsTokens ? this.main.directory.credentials?.store : undefined;
    const directory = new ServerDirectory(
      clusterName,
      seeds,
      security,
      credentialStore,
      this.#shortcuts,
    );
    const finder = new LeaderFinder(directory);
    const writes = new WriteLanes({ directory, finder, pendingMaxBytes, stallMs });
    const calls = new ServerCalls(directory, finder, () => this.leader);
    const link = { directory, finder, writes, calls };
    this.all.push(link);
    directory.start();
    return link;
  }
}
