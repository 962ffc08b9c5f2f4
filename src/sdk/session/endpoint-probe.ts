import { type GatewayRole, readGatewayRole } from '../../api/core/gateway-role.ts';
import { AbortScope } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import type { GatewayFetch } from '../http/gateway-fetch.ts';

export type ProbeResult = {
  readonly role: GatewayRole | undefined;
  readonly text: string;
  readonly roundTripMs: number;
};

const probeTimeoutMs = 1000;

/** Asks an endpoint for a health route. Returns undefined unless it succeeds within a second. */
export async function probeEndpoint(
  send: GatewayFetch,
  url: `${string}/${'livez' | 'readyz'}`,
  signal: AbortSignal,
): Promise<ProbeResult | undefined> {
  const scope = new AbortScope(signal);
  const timer = system.setTimeout(() => scope.abort(), probeTimeoutMs);
  const sentAtMs = system.now();
  try {
    const response = await send(url, { headers: {}, isSameOriginOnly: true, signal: scope.signal });
    // The connection can be reused only once the body is read.
    const text = await response.text();
    const roundTripMs = system.now() - sentAtMs;
    return response.ok ? { role: readGatewayRole(response.headers), text, roundTripMs } : undefined;
  } catch {
    return undefined;
  } finally {
    system.clearTimeout(timer);
    scope.detach();
  }
}
