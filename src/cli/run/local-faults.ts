import type { FaultInjector, Link, ProcessAction } from '../../gateway/console/fault-injector.ts';
import type { LocalServers } from './local-servers.ts';

/** Injects the faults that the console requests into the servers of `gossip-raft dev`. */
export class LocalFaults implements FaultInjector {
  readonly canPause = process.platform !== 'win32';
  readonly #servers: LocalServers;
  readonly #log: (message: string) => void;
  #cuts: readonly Link[] = [];

  constructor(servers: LocalServers, log: (message: string) => void) {
    this.#servers = servers;
    this.#log = log;
  }

  listProcesses(): ReturnType<FaultInjector['listProcesses']> {
    return this.#servers.listProcesses();
  }

  listCuts(): readonly Link[] {
    const ids = new Set(this.listProcesses().map(({ id }) => id));
    return this.#cuts.filter(link => link.every(id => ids.has(id)));
  }

  control(server: string, action: ProcessAction): void {
    this.#log(`fault injection: ${action} ${server}`);
    this.#servers.control(server, action);
  }

  setCut(link: Link, isCut: boolean): void {
    this.#log(`fault injection: ${isCut ? 'cut' : 'heal'} the link between ${link.join(' and ')}`);
    const otherCuts = this.#cuts.filter(cut => !cut.every(id => link.includes(id)));
    this.#cuts = isCut ? [...otherCuts, link] : otherCuts;
    for (const server of link) {
      const peers = this.#cuts.filter(cut => cut.includes(server)).flat();
      this.#servers.setCutPeers(
        server,
        peers.filter(id => id !== server),
      );
    }
  }
}
