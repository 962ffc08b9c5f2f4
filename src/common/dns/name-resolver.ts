import type { LookupAddress } from 'node:dns';
import { system } from '../platform/system.ts';

export type Addresses = readonly LookupAddress[];

/** Two ways to ask the system's resolver. */
export type SystemLookups = {
  readonly inThread: (name: string) => Promise<Addresses>;
  /** Resolves to undefined if no process can be used. */
  readonly inProcess: (name: string) => Promise<Addresses | undefined>;
};

type Lookup = {
  readonly result: Promise<Addresses>;
  readonly startedAtMs: number;
  /** Resolves to whether the lookup ended within `slowLookupMs`. */
  readonly isQuick: Promise<boolean>;
};
type EndedLookup = Lookup & { readonly endedAtMs: number; readonly failure: string | undefined };

const slowLookupMs = 200;
/** For how long a result may stand in for a slow lookup. */
const resultMaxAgeMs = 60_000;
const rememberedNamesMax = 4096;

/**
 * Resolves host names so that a slow name delays no other. Node.js runs only two lookups at a time
 * and cannot cancel one, so the lookups of abandoned connection attempts would pile up. Here, each
 * name has one lookup in flight, all names together use one thread, and slow ones use processes.
 */
export class NameResolver {
  readonly #system: SystemLookups;
  readonly #running = new Map<string, Lookup>();
  /** The last lookup of each name, oldest first. */
  readonly #ended = new Map<string, EndedLookup>();
  #threadQueue: Promise<unknown> = Promise.resolve();
  #isolatesNewNames = false;

  constructor(system: SystemLookups) {
    this.#system = system;
  }

  /** Uses a process for each name's first lookup too, because one in a thread delays the exit. */
  isolateNewNames(): void {
    this.#isolatesNewNames = true;
  }

  /**
   * Returns the addresses of a name. If its lookup is slow, the previous result or error stands in,
   * so that a connection attempt that is shorter than a lookup can succeed.
   */
  async resolve(name: string): Promise<Addresses> {
    const lookup = this.#running.get(name) ?? this.#start(name);
    if (await lookup.isQuick) return await lookup.result;
    return await (this.#findRecent(name) ?? lookup).result;
  }

  /** Explains why a name has no address. Returns undefined if no problem is known. */
  describeFailure(name: string): string | undefined {
    const recent = this.#findRecent(name);
    if (recent !== undefined) return recent.failure;
    const nowMs = performance.now();
    const runningMs = nowMs - (this.#running.get(name)?.startedAtMs ?? nowMs);
    return runningMs > slowLookupMs ? `the DNS lookup of ${name} has not finished` : undefined;
  }

  #findRecent(name: string): EndedLookup | undefined {
    const ended = this.#ended.get(name);
    return ended && performance.now() - ended.endedAtMs < resultMaxAgeMs ? ended : undefined;
  }

  #start(name: string): Lookup {
    const startedAtMs = performance.now();
    const result = this.#lookUp(name).then(
      addresses => {
        this.#record(name, lookup, undefined);
        return addresses;
      },
      (cause: NodeJS.ErrnoException & { readonly reason?: string }) => {
        const failure = `the DNS lookup of ${name} failed (${cause.reason ?? cause.code})`;
        this.#record(name, lookup, failure);
        throw Object.assign(new Error(failure, { cause }), cause);
      },
    );
    const lookup: Lookup = { result, startedAtMs, isQuick: endsQuickly(result) };
    this.#running.set(name, lookup);
    return lookup;
  }

  #record(name: string, lookup: Lookup, failure: string | undefined): void {
    this.#running.delete(name);
    this.#ended.delete(name);
    this.#ended.set(name, { endedAtMs: performance.now(), failure, ...lookup });
    const [oldestName = name] = this.#ended.keys();
    if (this.#ended.size > rememberedNamesMax) this.#ended.delete(oldestName);
  }

  async #lookUp(name: string): Promise<Addresses> {
    const { inThread, inProcess } = this.#system;
    const wasQuick = await this.#ended.get(name)?.isQuick;
    const triesThread = wasQuick ?? (name === 'localhost' || !this.#isolatesNewNames);
    const thread: { result?: Promise<Addresses> } = {};
    const useThread = (): Promise<Addresses> => (thread.result ??= inThread(name));
    if (triesThread && (await this.#runInTurn(useThread))) return await useThread();
    // The application's own lookups may occupy all threads, so a started lookup is repeated too.
    const isolated = inProcess(name).then(addresses => addresses ?? useThread());
    const { result } = thread;
    if (result === undefined) return await isolated;
    return await Promise.race([result, isolated.catch(() => result)]);
  }

  /** Runs `lookUp` if the thread is free soon. Resolves to whether it has ended quickly. */
  async #runInTurn(lookUp: () => Promise<unknown>): Promise<boolean> {
    let isWanted = true;
    this.#threadQueue = this.#threadQueue.then(() => isWanted && lookUp()).catch(() => undefined);
    isWanted = await endsQuickly(this.#threadQueue);
    return isWanted;
  }
}

function endsQuickly(work: Promise<unknown>): Promise<boolean> {
  return new Promise(resolve => {
    // Timers run before I/O, so a stalled event loop would make a quick lookup seem slow.
    const expire = (): unknown => system.setImmediate(() => resolve(false));
    const timer = system.setTimeout(expire, slowLookupMs);
    const finish = (): void => {
      system.clearTimeout(timer);
      resolve(true);
    };
    work.then(finish, finish);
  });
}
