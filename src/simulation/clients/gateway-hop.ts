import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system, wait } from '../../common/platform/system.ts';
import type { Transport } from '../../sdk/client/transport/transport.ts';
import type { Attempt } from '../../sdk/session/attempt.ts';
import type { Environment } from '../cluster/environment.ts';
import type { Random } from '../core/random.ts';

type Method = (...values: unknown[]) => unknown;

const lossRate = 0.03;
/** A proxy can deliver a request long after its client has given up. */
const lateRate = 0.02;

const isAttempt = (value: unknown): value is Attempt => 'idempotencyKey' in Object(value);

/**
 * Puts an SDK behind the HTTP hop to a gateway, without HTTP itself. Each attempt goes to a random
 * gateway on a connection of its own, so requests overtake each other, are lost, or arrive late. The
 * SDK's session must then retry, with its slots. Streams pass unharmed.
 */
export function behindGateways(
  gateways: readonly [Transport, ...Transport[]],
  { network, options }: Environment,
  random: Random,
): Transport {
  const { delayMs, jitterMs } = options.network;
  const isFaulty = (rate: number): boolean => !network.isStable && random.chance(rate);
  const travel = (): Promise<void> =>
    isFaulty(lossRate)
      ? new Promise(() => undefined)
      : wait(delayMs + random.next() * jitterMs + random.delay(options.clients.pauseMs / 4));

  function attemptCall(name: string, call: () => unknown, attempt: Attempt): Promise<unknown> {
    const limitMs = attempt.timeoutMs + (attempt.waitMs ?? 0);
    return new Promise((resolve, reject) => {
      const code = name === 'transact' ? 'outcomeUnknown' : 'serverUnreachable';
      const giveUp = (): void => reject(new ClusterError(code, 'the gateway did not respond'));
      system.setTimeout(giveUp, limitMs + 4 * (delayMs + jitterMs) + options.clients.pauseMs);
      const response = (isFaulty(lateRate) ? wait(random.between(0, 3) * limitMs) : travel()).then(
        call,
      );
      void Promise.allSettled([response])
        .then(travel)
        .then(() => response.then(resolve, reject));
    });
  }

  const endpoints = { endpointCount: gateways.length, concurrencyMax: 64, retriesItself: false };
  return new Proxy(endpoints as Transport, {
    get: (_, name: keyof Transport) =>
      name in endpoints
        ? Reflect.get(endpoints, name)
        : (...values: unknown[]) => {
            const gateway = random.pick(gateways);
            const call = (): unknown => (gateway[name] as Method)(...values);
            const attempt = values.find(isAttempt);
            return attempt === undefined ? call() : attemptCall(name, call, attempt);
          },
  });
}
