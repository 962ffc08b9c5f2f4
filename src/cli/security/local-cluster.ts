import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { writeFiles } from '../../security/issuing/write-files.ts';
import { createIgnoredFolder, hiddenDataDirectory } from '../support/project-folders.ts';
import { loadSecuredConfiguration, readConfigurationText, setField } from './configuration-file.ts';

/**
 * Returns the configuration file for `dev --secure`. A file without a `security` section gets a
 * secured copy, `NAME.secure.json`, whose credentials and data are in `secure/`. In a project
 * that `dev` has set up, that folder is inside the hidden data directory.
 */
export async function prepareSecureConfiguration(
  originalPath: string,
  log: (message: string) => void,
): Promise<string> {
  const configuration = loadConfiguration(originalPath);
  const secureCopyPath = `${originalPath.replace(/\.json$/, '')}.secure.json`;
  const path = configuration.security === undefined ? secureCopyPath : originalPath;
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
    const { files, adminTokenHash } = await createCredentials(directory, configuration);
    const security = { mode: 'require', tls: `${folder}/tls`, adminTokenHash };
    if (isHidden) createIgnoredFolder(configuration.dataRoot);
    createIgnoredFolder(directory);
    writeFiles([...files, { path, content: setField(text, ['security'], security) }]);
    log(`created certificates and an admin token in ${directory}`);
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
  log(`using the configuration ${path}`);
  return path;
}
