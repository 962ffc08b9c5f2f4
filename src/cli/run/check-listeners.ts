import type { ServerSettings } from '../../config/environment.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { findServer } from '../../config/stateful-set-settings.ts';
import { checkListenHost } from '../../security/listen-check.ts';

/** The options of `server` that open a port. */
type ListenerFlags = { readonly host?: string; readonly http?: number; readonly etcd?: number };

/**
 * Throws a StartupError if a listener of the server would fail its check. The listeners open last,
 * when the server has already written its data directory.
 */
export async function checkListeners(
  configuration: LoadedConfiguration,
  id: string,
  { bind, ownHost }: ServerSettings,
  { host, http, etcd }: ListenerFlags = {},
): Promise<void> {
  const hostsByListener = {
    // The agent listens on the same host.
    [`the server ${id}`]: bind?.host ?? ownHost ?? findServer(configuration, id)?.host,
    'the gateway': http === undefined ? undefined : host,
    'the etcd API': etcd === undefined ? undefined : host,
    'the deployment port': configuration.workloads?.gatewayHost,
  };
  for (const [listener, listenHost] of Object.entries(hostsByListener)) {
    if (listenHost !== undefined) await checkListenHost(configuration, listener, listenHost);
  }
}
