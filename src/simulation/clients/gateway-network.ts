import { gatewayRoleHeader } from '../../api/core/gateway-role.ts';
import { onAbort } from '../../common/platform/abort.ts';
import { wait } from '../../common/platform/system.ts';
import type { GatewayFetch } from '../../sdk/http/gateway-fetch.ts';
import type {
  GatewayNetwork,
  GatewaySocket,
  SocketListener,
} from '../../sdk/http/gateway-socket.ts';
import { StreamSocket } from '../../sdk/session/stream-socket.ts';
import type { Environment } from '../cluster/environment.ts';
import type { Random } from '../core/random.ts';
import type { SimulatedGateway } from './gateway.ts';

/** The chances of each fault, for an upgrade, a frame or a plain request. */
const rates = { refusal: 0.1, reset: 0.02, silence: 0.01, drain: 0.04, loss: 0.03 };

/**
 * Connects the SDK to gateways by their URLs. A socket keeps its order, but can be refused, reset,
 * drained or go silent. The gateway still gets the frames that were sent before a reset.
 */
export class SimulatedGatewayNetwork implements GatewayNetwork {
  readonly #gateways: ReadonlyMap<string, SimulatedGateway>;
  readonly #env: Environment;
  readonly #random: Random;

  constructor(gateways: ReadonlyMap<string, SimulatedGateway>, env: Environment, random: Random) {
    this.#gateways = gateways;
    this.#env = env;
    this.#random = random;
  }

  readonly send: GatewayFetch = (address, request) =>
    (address.includes('/tail?') ? this.#openStream : this.#exchange)(address, request);

  /** A socket with one stream stands in for the connection of a plain stream. */
  readonly #openStream: GatewayFetch = async (address, { signal }) => {
    const { origin } = new URL(address);
    const owner = { onNoLeader: () => undefined, onClosed: () => undefined };
    const socket = new StreamSocket(origin, this.openSocket, owner);
    const response = await socket.request(address.slice(origin.length), undefined, signal);
    if (response === undefined) throw new Error('the connection was refused');
    return { ...response, headers: {} };
  };

  readonly #exchange: GatewayFetch = (address, { method = 'GET', headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const unsubscribe = onAbort(signal, () => reject(signal.reason));
      const { origin, pathname, search } = new URL(address);
      const gateway = this.#gateways.get(origin) as SimulatedGateway;
      const call = {
        id: 0,
        method,
        path: pathname + search,
        deadlineMs: Number(headers['x-deadline-ms']),
        idempotencyKey: headers['idempotency-key'],
        body: Buffer.from(body ?? ''),
      };
      void this.#travel().then(async () => {
        const { status, json } = pathname.startsWith('/v1/')
          ? await gateway.serve(call)
          : { status: 200, json: '{"status":"ready"}' };
        const headers = { [gatewayRoleHeader.toLowerCase()]: gateway.role };
        await this.#travel();
        unsubscribe();
        const text = () => Promise.resolve(json.toString());
        resolve({ ok: status < 300, status, headers, body: null, text });
      });
    });

  readonly openSocket = (url: string, listener: SocketListener): GatewaySocket => {
    const { coverage } = this.#env;
    const [up, down] = [this.#createPipe(), this.#createPipe()];
    let isCut = false;
    const toClient = (deliver: () => void): void => down(() => isCut || deliver());
    const accepted = (this.#gateways.get(url) as SimulatedGateway).accept({
      send(frame, onFlushed) {
        toClient(() => listener.onFrame(frame));
        toClient(onFlushed);
      },
      close: (code, reason = '') => toClient(() => listener.onClose(reason, code)),
      pause: () => undefined,
      resume: () => undefined,
    });
    toClient(() => (this.#isFaulty('refusal') ? listener.onClose('refused') : listener.onOpen()));
    const send = (frame: Buffer): void => {
      coverage.increment('frame sent on a socket');
      up(async () => {
        const { connection } = await accepted;
        connection.receive(frame);
        if (this.#isFaulty('drain')) connection.drain('it is shutting down');
      });
      isCut ||= this.#isFaulty('silence');
      if (!this.#isFaulty('reset')) return;
      coverage.increment('socket reset with open calls');
      toClient(() => listener.onClose('the connection was reset'));
    };
    const terminate = (): void => {
      isCut = true;
      up(async () => (await accepted).close());
    };
    return { send, terminate };
  };

  #isFaulty(fault: keyof typeof rates): boolean {
    return !this.#env.network.isStable && this.#random.chance(rates[fault]);
  }

  #drawDelayMs(): number {
    const { network, clients } = this.#env.options;
    const random = this.#random;
    return network.delayMs + random.next() * network.jitterMs + random.delay(clients.pauseMs / 4);
  }

  #travel(): Promise<void> {
    return this.#isFaulty('loss') ? new Promise(() => undefined) : wait(this.#drawDelayMs());
  }

  /** Returns a function that runs deliveries after a delay, in their order. */
  #createPipe(): (deliver: () => unknown) => void {
    let last: Promise<unknown> = Promise.resolve();
    return deliver => {
      last = Promise.all([last, wait(this.#drawDelayMs())]).then(deliver);
    };
  }
}
