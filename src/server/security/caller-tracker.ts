import { TLSSocket } from 'node:tls';
import { describeCertificate } from '../../security/certificates.ts';
import { formatIdentity } from '../../security/identity.ts';
import { readPeerChain } from '../../security/peer-chain.ts';
import type { Connection } from '../../security/tls-acceptor.ts';
import type { RecentCaller } from '../../transport/generated/gossipraft/RecentCaller.ts';
import type { SecurityStatus } from '../../transport/generated/gossipraft/SecurityStatus.ts';

/** Maximum number of callers in each tracked list, since any host can connect. */
const listedCallersMax = 32;
const forgetAfterMs = 3_600_000;

/** Tracks the clients that would be locked out by a stricter security mode or by removing a CA. */
export class CallerTracker {
  /** The number of connections whose client certificate failed verification. */
  invalidCertificateCount = 0;
  /** Open connections, with the fingerprint of the client certificate's root CA, if any. */
  readonly #openConnections = new Map<Connection, string | undefined>();
  /** Open connections whose certificate was already revoked at the previous `closeRevoked`. */
  readonly #revokedConnections = new WeakSet<Connection>();
  readonly #plaintextCallers = new Map<string, number>();
  readonly #anonymousCallers = new Map<string, number>();

  recordConnection(connection: Connection): void {
    const { socket, address, peer, isTls } = connection;
    if (connection.certificateError !== undefined) this.invalidCertificateCount += 1;
    const rootCertificate =
      peer && socket instanceof TLSSocket ? readPeerChain(socket).at(-1) : undefined;
    this.#openConnections.set(
      connection,
      rootCertificate && describeCertificate(rootCertificate).fingerprint,
    );
    socket.once('close', () => {
      this.#openConnections.delete(connection);
      if (!isTls) recordHost(this.#plaintextCallers, address);
    });
  }

  /**
   * Closes the connections of revoked certificates, which ends downloads in flight too. Each stays
   * open until the next call, so that its requests first fail with an error that names the cause.
   */
  closeRevoked(isRevoked: (serial: string) => boolean): void {
    for (const connection of this.#openConnections.keys()) {
      if (this.#revokedConnections.has(connection)) connection.socket.destroy();
      else if (connection.peer && isRevoked(connection.peer.serial))
        this.#revokedConnections.add(connection);
    }
  }

  recordAnonymous(hostAndPort: string): void {
    recordHost(this.#anonymousCallers, hostAndPort.replace(/:\d+$/, ''));
  }

  describe(): SecurityStatus {
    const hosts = [...this.#openConnections.keys()]
      .filter(({ isTls }) => !isTls)
      .map(open => open.address);
    return {
      plaintextConnections: limitList(hosts),
      plaintextCallers: listRecent(this.#plaintextCallers),
      anonymousCallers: listRecent(this.#anonymousCallers),
    };
  }

  /** Names the connected clients whose certificate chains to this root CA. */
  listHolders(fingerprint: string): string[] {
    return limitList(
      [...this.#openConnections].flatMap(([{ peer }, root]) =>
        root === fingerprint && peer?.identity ? [formatIdentity(peer.identity)] : [],
      ),
    );
  }
}

const limitList = (items: readonly string[]): string[] =>
  [...new Set(items)].slice(0, listedCallersMax);

function recordHost(lastSeenByHost: Map<string, number>, host: string): void {
  // Reinsert the host to keep the map ordered by last contact.
  lastSeenByHost.delete(host);
  lastSeenByHost.set(host, performance.now());
  const [oldestHost] = lastSeenByHost.keys();
  if (lastSeenByHost.size > listedCallersMax && oldestHost !== undefined)
    lastSeenByHost.delete(oldestHost);
}

const listRecent = (lastSeenByHost: ReadonlyMap<string, number>): RecentCaller[] =>
  [...lastSeenByHost]
    .map(([host, atMs]) => ({ host, ageMs: Math.round(performance.now() - atMs) }))
    .filter(({ ageMs }) => ageMs < forgetAfterMs);
