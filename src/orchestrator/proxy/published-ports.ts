import type { Endpoint } from '../../common/addresses.ts';
import { describeTlsError } from '../../security/tls-errors.ts';
import { dial, dialUdp, type ProxyTarget } from './dial.ts';
import { PortForwarders, type Route, type TakeSocket } from './port-forwarders.ts';
import { ThrottledWarnings } from './throttled-warnings.ts';

/**
 * The published ports of this node. When several nodes share a machine, one binds each port and the
 * others keep retrying, so that they take over if it dies.
 */
export class PublishedPorts extends PortForwarders<ProxyTarget> {
  readonly #mayListen: (endpoint: Endpoint) => boolean;

  constructor(mayListen: (endpoint: Endpoint) => boolean, takeSocket?: TakeSocket) {
    const warnings = new ThrottledWarnings();
    // An operator must fix certificate problems. Other failures are normal while instances move.
    const warnAndThrow = ({ agent }: ProxyTarget, error: unknown): never => {
      const reason = describeTlsError(error);
      if (reason !== undefined)
        warnings.warn(`a published port cannot reach ${agent?.node}`, reason);
      throw error;
    };
    super(
      {
        tcp: target => dial(target).catch(error => warnAndThrow(target, error)),
        udp: target => dialUdp(target).catch(error => warnAndThrow(target, error)),
      },
      takeSocket,
    );
    this.#mayListen = mayListen;
  }

  override setRoutes(routes: readonly Route<ProxyTarget>[]): void {
    super.setRoutes(routes.filter(({ place: endpoint }) => this.#mayListen(endpoint)));
  }
}
