import { hostname } from 'node:os';
import { formatUrl, isWildcard } from '../common/addresses.ts';
import { startPolling } from '../common/platform/polling.ts';
import {
  describeCredentials,
  listCredentialConditions,
} from '../security/credential-conditions.ts';
import type { CredentialStore } from '../security/credential-store.ts';
import type { GatewayContext } from './http/context.ts';

/** An unusable file causes no change event, so the status is compared at this interval. */
const pollIntervalMs = 1000;

/**
 * Tells the leader the gateway's URL and certificates whenever they change, and adds the
 * certificates to the gateway's own conditions and metrics. Returns a function that stops it.
 */
export function advertiseGateway(
  { gatewayClient, conditions, metrics, nodes, ownServer }: GatewayContext,
  credentials: CredentialStore,
  listener: { readonly host: string; readonly port: number },
): () => void {
  // Replace a wildcard address with a reachable host name.
  const candidates = [listener.host, nodes[ownServer ?? '']?.host ?? listener.host];
  const host = candidates.find(name => !isWildcard(name)) ?? hostname();
  const describe = () => ({
    url: formatUrl({ ...listener, host }, credentials.current.mode === 'off' ? 'http' : 'https'),
    ...(ownServer === undefined ? {} : { server: ownServer }),
    ...describeCredentials(credentials),
  });
  let advertised = '';
  const advertise = (): void => {
    const gateway = describe();
    if (JSON.stringify(gateway) !== advertised) gatewayClient.registerGateway(gateway);
    advertised = JSON.stringify(gateway);
  };
  advertise();
  const unsubscribe = credentials.onChange(advertise);
  const stopPolling = startPolling(pollIntervalMs, advertise);
  metrics.certificates.describeOwnGateway = describe;
  conditions.addSource(() => {
    const gateway = describe();
    // A server reports its own certificate and CAs.
    const certificates = gateway.certificates.filter(
      ({ kind }) => ownServer === undefined || kind === 'https',
    );
    return listCredentialConditions(gateway, { ...gateway, certificates });
  });
  return () => {
    stopPolling();
    unsubscribe();
  };
}
