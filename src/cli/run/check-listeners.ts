import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { checkListenHost } from '../../security/listen-check.ts';

/** The options of `server` that open a port. */
type ListenerFlags = { readonly host?: string; readonly http?: number; readonly etcd?: number };

/**
 * Throws a StartupError if a listener that opens after the server would fail its check, because the
 * server has then written its data directory. `runServer` checks the server's own host, which the
 * agent shares.
 */
export async function checkListeners(
  configuration: LoadedConfiguration,
  { host, http, etcd }: ListenerFlags = {},
): Promise<void> {
  const hostsByListener = {
    'the gateway': http === undefined ? undefined : host,
    'the etcd API': etcd === undefined ? undefined : host,
    'the deployment port': configuration.workloads?.gatewayHost,
  };
  for (const [listener, listenHost] of Object.entries(hostsByListener)) {
    if (listenHost !== undefined) await checkListenHost(configuration, listener, listenHost);
  }
}
