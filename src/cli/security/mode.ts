import { existsSync } from 'node:fs';
import { StartupError } from '../../common/errors/startup-error.ts';
import {
  type SecurityMode,
  type SecuritySettings,
  securityModes,
} from '../../config/security-settings.ts';
import { loadHttpsCertificate, loadTlsMaterial } from '../../security/credentials.ts';
import type { ExpectedIdentity } from '../../security/identity.ts';
import { writeFiles } from '../../security/issuing/write-files.ts';
import { findKeyPairFiles } from '../../security/tls-files.ts';
import { print } from '../support/print.ts';
import { loadSecuredConfiguration, readConfigurationText, setField } from './configuration-file.ts';

/** `gossip-raft security mode MODE`: sets the security mode in the configuration file. */
export function setSecurityMode(
  mode: SecurityMode,
  options: { readonly config: string; readonly force?: boolean },
): void {
  const configuration = loadSecuredConfiguration(options.config);
  const { path, security } = configuration;
  const currentModeIndex = securityModes.indexOf(security.mode);
  const modeDistance = securityModes.indexOf(mode) - currentModeIndex;
  if (Math.abs(modeDistance) > 1 && options.force !== true) {
    throw new StartupError(
      `servers in the modes "${security.mode}" and "${mode}" cannot communicate; set ` +
        `"${securityModes[currentModeIndex + Math.sign(modeDistance)]}" everywhere first, or pass --force`,
    );
  }
  if (modeDistance > 0) validateTlsFiles(security, Object.keys(configuration.nodes));
  const content = setField(readConfigurationText(configuration), ['security', 'mode'], mode);
  writeFiles([{ path, content }]);
  print(`${path}: the mode is "${mode}"`);
  print('Make the same change on every machine, then check "gossip-raft security status".');
}

/** Throws a StartupError if the CA, or a certificate whose key is on this machine, is unusable. */
function validateTlsFiles(security: SecuritySettings, servers: readonly string[]): void {
  loadTlsMaterial(security, {});
  if (security.https !== undefined && existsSync(security.https.key)) {
    const { validityError } = loadHttpsCertificate(security.https);
    if (validityError !== undefined) throw new StartupError(validityError);
  }
  const identities: ExpectedIdentity[] = servers.map(name => ({ kind: 'server', name }));
  for (const identity of [...identities, { kind: 'gateway' } as const]) {
    if (existsSync(findKeyPairFiles(security.tls, identity).key))
      loadTlsMaterial(security, { identity });
  }
}
