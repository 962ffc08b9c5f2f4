import { StartupError } from '../../common/errors/startup-error.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import { isHostData } from '../../machines/services/volumes/volume.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { formatRow, printResult } from '../support/print.ts';
import { byUser } from './requests.ts';
import type { CopyBody } from './service-types.ts';
import { withServices } from './with-services.ts';

/** `gossip-raft volume list`: prints one row for each copy. */
export const listVolumes = (
  deployment: string | undefined,
  options: ClientOptions,
): Promise<void> =>
  withServices(options, async api => {
    for (const copy of await fetchVolumes(api, deployment))
      printResult(options, copy, formatCopy(copy));
  });

export async function fetchVolumes(api: Api, deployment: string | undefined): Promise<CopyBody[]> {
  const pages = api.readPages('GET /v1/volumes', { query: { deployment }, expects: 'volumes' });
  let copies: CopyBody[] = [];
  for await (const { volumes } of pages) copies = copies.concat(volumes);
  return copies;
}

function formatCopy(copy: CopyBody): string {
  const { deployment, name, node, size_bytes: sizeBytes, state, services, id, message } = copy;
  const size = sizeBytes === null ? '-' : formatBytes(sizeBytes);
  return formatRow(deployment, name, node, size, state, services.join(',') || '-', id, message);
}

/** `gossip-raft volume remove`: returns once the cluster has recorded the request. */
export async function removeVolumes(
  deployment: string,
  volume: string | undefined,
  options: ClientOptions & { readonly all?: boolean },
): Promise<void> {
  if (volume === '' || (options.all === true) === (volume !== undefined))
    throw new StartupError('name one volume, or pass --all; "volume list" shows the names');
  await withServices(options, async api => {
    const query = { volume, all: volume === undefined, ...byUser() };
    const call = { params: { name: deployment }, query, expects: 'removed' } as const;
    for (const copy of (await api.call('DELETE /v1/volumes/{name}', call)).removed) {
      const text = isHostData(copy)
        ? `forgot ${copy.name} on ${copy.node}; its data is not managed by the cluster, and stays`
        : `deleting ${copy.name} on ${copy.node}`;
      printResult(options, copy, text);
    }
  });
}
