import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { formatObjectError } from './object-error.ts';

/**
 * The security modes, in the order in which a running cluster is secured. Processes in adjacent
 * modes can communicate.
 */
export const securityModes = ['off', 'accept', 'connect', 'require'] as const;
export type SecurityMode = (typeof securityModes)[number];

const pathSchema = z.string({ error: 'expected a path' }).min(1, { error: 'expected a path' });
const hashError = 'expected the ID:HASH value that "gossip-raft init" writes, not the token';

export const securitySchema = z
  .strictObject(
    {
      /**
       * `require` (the default) demands TLS and tokens. `accept` and `connect` also allow plaintext
       * and anonymous callers, for a rolling change from `off`.
       */
      mode: z
        .enum(securityModes, { error: 'expected "off", "accept", "connect" or "require"' })
        .default('require'),
      /** Directory of the certificates, relative to the configuration file. Defaults to `./tls`. */
      tls: pathSchema.default('./tls'),
      /** ID and SHA-256 hash of the first admin token. The cluster installs it once. */
      adminTokenHash: z
        .string({ error: hashError })
        .regex(/^[0-9a-f]{16}:[0-9a-f]{64}$/, { error: hashError })
        .optional(),
      /** File with the first admin token, in place of `adminTokenHash`. Only servers read it. */
      adminTokenFile: pathSchema.optional(),
      /** PEM files `cert` and `key` for HTTPS. Defaults to the process's own certificate. */
      https: z
        .strictObject(
          {
            /** PEM certificate chain, relative to the configuration file. */
            cert: pathSchema,
            /** PEM private key, relative to the configuration file. */
            key: pathSchema,
          },
          { error: 'expected {"cert": FILE, "key": FILE}' },
        )
        .optional(),
    },
    { error: formatObjectError },
  )
  .refine(({ adminTokenHash, adminTokenFile }) => !adminTokenHash || !adminTokenFile, {
    path: ['adminTokenFile'],
    error: 'expected either this field or adminTokenHash, not both',
  });

export type SecuritySettings = z.infer<typeof securitySchema>;

/** Makes all paths absolute. */
export function resolveSecurityPaths(
  settings: SecuritySettings,
  configurationPath: string,
): SecuritySettings {
  const toAbsolutePath = (file: string): string => resolve(dirname(configurationPath), file);
  const { tls, https, adminTokenFile } = settings;
  return {
    ...settings,
    tls: toAbsolutePath(tls),
    ...(adminTokenFile && { adminTokenFile: toAbsolutePath(adminTokenFile) }),
    ...(https && { https: { cert: toAbsolutePath(https.cert), key: toAbsolutePath(https.key) } }),
  };
}
