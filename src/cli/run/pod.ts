import { listPods, type StatefulSetSettings } from '../../config/stateful-set-settings.ts';
import { getServerContext } from '../../server/core/server-context.ts';
import type { RunningServer } from '../../server/run-server.ts';
import { countStartupPods } from '../../server/stateful-set/count-startup-pods.ts';
import { KubernetesApi } from '../../server/stateful-set/kubernetes-api.ts';
import { PodReconciler } from '../../server/stateful-set/pod-reconciler.ts';
import { printNotice } from '../support/print.ts';

export type Pod = {
  /** The servers to list in place of the configuration's. */
  readonly nodes: ReturnType<typeof listPods>;
  /** `exit` stops the server and ends the process, which Kubernetes then restarts. */
  startReconciler(server: RunningServer, exit: () => void): PodReconciler;
};

/** Prepares a server to run as a pod of a StatefulSet. It may wait for Kubernetes. */
export async function preparePod(
  settings: StatefulSetSettings,
  own: { readonly nodeId: string; readonly dataRoot: string },
): Promise<Pod> {
  const api = new KubernetesApi(settings, process.env);
  return {
    nodes: listPods(settings, await countStartupPods(settings, api, own, printNotice)),
    startReconciler: (server, onOutdatedList) =>
      new PodReconciler(getServerContext(server), settings, api, {
        say: server.say,
        onOutdatedList,
      }),
  };
}
