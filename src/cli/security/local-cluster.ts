import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { EventLevel } from '../../common/events/messages.ts';
import { hourMs } from '../../common/units.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { hasCredentials } from '../../security/credentials.ts';
import { writeFiles } from '../../security/issuing/write-files.ts';
import { createIgnoredFolder, hiddenDataDirectory } from '../support/project-folders.ts';
import { loadSecuredConfiguration, readConfigurationText, setField } from './configuration-file.ts';
import { localValidityDays, renewLocalCertificates } from './renew-local.ts';

type Log = (level: EventLevel, message: string) => void;

const secureCopySuffix = '.secure.json';
const renewalCheckIntervalMs = hourMs;

/**
 * Returns the configuration file for `dev --secure`. A file without credentials gets a secured
 * copy, `NAME.secure.json`, whose credentials and data are in `secure/`. In a project that `dev`
 * has set up, that folder is inside the hidden data directory. The certificates of a copy are
 * renewed for as long as the process runs.
 */
export async function prepareSecureConfiguration(originalPath: string, log: Log): Promise<string> {
  const configuration = loadConfiguration(originalPath);
  const secureCopyPath = `${originalPath.replace(/\.json$/, '')}${secureCopySuffix}`;
  const path = hasCredentials(configuration.security) ? originalPath : secureCopyPath;
  if (!existsSync(path)) {
    const isHidden = configuration.dataDirectory === hiddenDataDirectory;
    const folder = isHidden ? `${hiddenDataDirectory}/secure` : './secure';
    const text = setField(
      readConfigurationText(configuration),
      ['dataDirectory'],
      `${folder}/data`,
    );
    const { createCredentials } = await import('./init.ts');
    const directory = join(dirname(path), folder);
    const { files, adminTokenHash } = await createCredentials(directory, configuration, {
      days: localValidityDays,
    });
    const security = { mode: 'require', tls: `${folder}/tls`, adminTokenHash };
    if (isHidden) createIgnoredFolder(configuration.dataRoot);
    createIgnoredFolder(directory);
    writeFiles([...files, { path, content: setField(text, ['security'], security) }]);
    log('info', `created certificates and an admin token in ${directory}`);
  }
  const { mode, tls } = loadSecuredConfiguration(path).security;
  if (mode !== 'require') {
    throw new StartupError(`--secure expects the mode "require", but ${path} has "${mode}"`);
  }
  // A clone of the project has the copy, but not the credentials, which git ignores.
  if (path === secureCopyPath && !existsSync(tls)) {
    throw new StartupError(
      `${path} needs the certificates in ${tls}, which does not exist; delete that file, and ` +
        '"dev --secure" creates it again with new credentials',
    );
  }
  // Any other file may describe a cluster elsewhere, whose certificates nothing would renew.
  if (path.endsWith(secureCopySuffix)) await keepRenewing(tls, log);
  log('info', `using the configuration ${path}`);
  return path;
}

async function keepRenewing(directory: string, log: Log): Promise<void> {
  const renew = (): Promise<void> =>
    renewLocalCertificates(directory, message => log('info', message)).catch(({ message }: Error) =>
      log('warn', `cannot renew the certificates: ${message}`),
    );
  await renew();
  setInterval(renew, renewalCheckIntervalMs).unref();
}
