import { StartupError } from '../../common/errors/startup-error.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { isHostData } from '../../machines/services/volumes/volume.ts';
import type { ClientOptions } from '../support/access.ts';
import { printNotice, printResult } from '../support/print.ts';
import type { ServiceBackend } from './service-backend.ts';
import { withServices } from './with-services.ts';

/** `gossip-raft service remove`: removes a deployment, and says what happens to its volumes. */
export const removeServices = (
  name: string,
  options: ClientOptions & { readonly volumes?: boolean },
): Promise<void> =>
  withServices(options, async backend => {
    const deletesVolumes = options.volumes === true;
    // A user may be allowed to remove but not to read.
    const deployment = await backend.getDeployment(name).catch(() => undefined);
    if (!(await backend.remove(name, deletesVolumes)))
      throw new StartupError(`there is no deployment "${name}"`);
    printResult(options, { name }, `removing ${name}${deletesVolumes ? ' and its volumes' : ''}`);
    if (!deletesVolumes && deployment?.body.volumes.some(volume => !isHostData(volume)) === true)
      printNotice(await describeKeptVolumes(backend, name));
  });

async function describeKeptVolumes(backend: ServiceBackend, name: string): Promise<string> {
  // The removal has succeeded, and servers of 0.4.0 do not know this request.
  const copies = await backend.listVolumes(name).catch(() => undefined);
  const oldLevelNote = `below feature level ${featureLevels.keptVolumes}, the next deploy starts on empty volumes, and servers of 0.4.0 delete the old ones`;
  if (copies === undefined) return `warning: cannot list the volumes of ${name}; ${oldLevelNote}`;
  if (copies.length === 0) return `warning: ${oldLevelNote}`;
  const names = [...new Set(copies.map(copy => copy.name))].join(', ');
  return `kept for the next deploy: ${names}; to delete the data, run "volume remove ${name} --all"`;
}
