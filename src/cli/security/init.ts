import { basename, dirname, join, resolve } from 'node:path';
import type { Endpoint } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { findCaseConflict } from '../../common/server-name.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import {
  type ClusterConfiguration,
  parseConfiguration,
} from '../../config/cluster-configuration.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { hasCredentials } from '../../security/credentials.ts';
import type { Identity } from '../../security/identity.ts';
import { CertificateAuthority } from '../../security/issuing/certificate-authority.ts';
import {
  assertAbsent,
  type OutputFile,
  toKeyPairFiles,
  writeFiles,
} from '../../security/issuing/write-files.ts';
import { caFile, caKeyFile, readPem } from '../../security/tls-files.ts';
import { createToken, formatTokenDigest } from '../../security/token.ts';
import { probeTcp } from '../../transport/grpc/tcp-probe.ts';
import { print } from '../support/print.ts';
import {
  buildAllowedHosts,
  configurationFileName,
  formatConfiguration,
  readConfigurationText,
  setField,
} from './configuration-file.ts';
import { listConfiguredHosts } from './issue.ts';
import { parseServerArgument } from './server-argument.ts';

type InitOptions = {
  readonly host?: readonly string[];
  readonly caCert?: string;
  readonly caKey?: string;
};

/**
 * `gossip-raft init`: creates the configuration and credentials of a new cluster. It contacts no
 * server and overwrites no file.
 */
export async function initCluster(
  servers: readonly string[],
  options: InitOptions & {
    readonly dir: string;
    readonly name: string;
    readonly nonVoter?: readonly string[];
  },
): Promise<void> {
  const nodes = new Map<string, Endpoint & { readonly voter?: boolean }>();
  for (const [name, endpoint] of servers.map(parseServerArgument)) {
    if (nodes.has(name)) throw new StartupError(`the server ${name} is listed twice`);
    const conflict = findCaseConflict(name, [...nodes.keys()]);
    if (conflict !== undefined) throw new StartupError(conflict);
    nodes.set(name, endpoint);
  }
  for (const name of options.nonVoter ?? []) {
    const endpoint = nodes.get(name);
    if (endpoint === undefined) {
      const names = [...nodes.keys()].join(', ');
      throw new StartupError(
        `--non-voter: expected one of ${names}, got ${JSON.stringify(name.slice(0, 64))}`,
      );
    }
    nodes.set(name, { ...endpoint, voter: false });
  }
  const hosts = [...[...nodes.values()].map(({ host }) => host), ...(options.host ?? [])];
  const document = {
    clusterName: options.name,
    nodes: Object.fromEntries(nodes),
    ...buildAllowedHosts(hosts),
  };
  const parsed = parseConfiguration(document);
  if (parsed.type === 'invalid') throw new StartupError(`${parsed.field}: ${parsed.problem}`);
  const path = resolve(options.dir, configurationFileName);
  assertAbsent([{ path }]);
  const { files, adminTokenHash } = await createCredentials(
    dirname(path),
    parsed.configuration,
    options,
  );
  const security = { mode: 'require', tls: './tls', adminTokenHash };
  writeFiles([...files, { path, content: formatConfiguration({ ...document, security }) }]);
  printCopyInstructions(path, parsed.configuration, options);
  printStartInstructions(path);
}

/**
 * `gossip-raft security init`: secures an existing configuration. A running cluster gets the mode
 * `accept`, the first step of a rolling change, because `require` would cut off its clients.
 */
export async function initSecurity(
  options: InitOptions & { readonly config: string; readonly mode?: 'accept' | 'require' },
): Promise<void> {
  const configuration = loadConfiguration(resolve(options.config));
  const { path } = configuration;
  if (hasCredentials(configuration.security)) {
    throw new StartupError(
      `${path} already has a "security" section; use "security mode" or "tls issue" to change it`,
    );
  }
  const text = readConfigurationText(configuration);
  const { files, adminTokenHash } = await createCredentials(dirname(path), configuration, options);
  const mode = options.mode ?? ((await isRunning(configuration)) ? 'accept' : 'require');
  const content = Object.entries({ mode, tls: './tls', adminTokenHash }).reduce(
    (edited, [field, value]) => setField(edited, ['security', field], value),
    text,
  );
  writeFiles([...files, { path, content }]);
  if (options.mode === undefined)
    print(
      `${mode === 'accept' ? 'A server is running' : 'No server responds'}, so the mode is "${mode}".`,
    );
  printCopyInstructions(path, configuration, options);
  if (mode === 'require') return printStartInstructions(path);
  print('The cluster is not protected until the mode is "require".');
  print('"gossip-raft security status" shows when the next step is safe.');
}

async function isRunning({ nodes }: ClusterConfiguration): Promise<boolean> {
  const results = await Promise.all(Object.values(nodes).map(node => probeTcp(node)));
  return results.includes('open');
}

/** Prepares `tls/` and `admin.token` in `directory` without writing them. Throws if any exists. */
export async function createCredentials(
  directory: string,
  configuration: ClusterConfiguration,
  options: InitOptions & { readonly days?: number } = {},
): Promise<{ readonly files: readonly OutputFile[]; readonly adminTokenHash: string }> {
  const tlsDirectory = join(directory, 'tls');
  const authority = await chooseAuthority(configuration.clusterName, options);
  const adminToken = createToken();
  const files: OutputFile[] = [
    { path: join(directory, 'admin.token'), content: `${adminToken.token}\n`, isSecret: true },
    { path: caFile(tlsDirectory), content: authority.pem },
  ];
  if (options.caKey === undefined) {
    files.push({ path: caKeyFile(tlsDirectory), content: authority.exportKey(), isSecret: true });
  }
  const identities: Identity[] = [
    { kind: 'gateway', name: 'gateway' },
    ...Object.keys(configuration.nodes).map(name => ({ kind: 'server' as const, name })),
  ];
  for (const identity of identities) {
    const hosts = [...listConfiguredHosts(configuration, identity), ...(options.host ?? [])];
    files.push(
      ...toKeyPairFiles(
        tlsDirectory,
        identity,
        await authority.issue(identity, { hosts, days: options.days }),
      ),
    );
  }
  assertAbsent(files);
  return { files, adminTokenHash: formatTokenDigest(adminToken) };
}

function chooseAuthority(name: string, { caCert: cert, caKey: key }: InitOptions) {
  if (cert === undefined && key === undefined) return CertificateAuthority.create(name);
  if (cert === undefined || key === undefined) {
    throw new StartupError('--ca-cert and --ca-key must be given together');
  }
  return CertificateAuthority.load(readPem(cert), readPem(key), { cert, key });
}

function printCopyInstructions(
  path: string,
  { nodes }: ClusterConfiguration,
  options: InitOptions,
): void {
  print(`Wrote the credentials to ${dirname(path)}.`);
  print('From that directory, copy the files of each server to its directory DIR:');
  // The configuration comes last, so that a running server finds the files that it names.
  const sharedFiles = `tls/ca.pem ${quoteForShell(basename(path))}`;
  for (const [name, { host }] of Object.entries(nodes)) {
    const files = `tls/servers/${name}.pem tls/servers/${name}.key ${sharedFiles}`;
    print(`  tar -cf - ${files} | ssh ${host} tar -xof - -C DIR`);
  }
  print(`A standalone gateway needs tls/gateway.pem tls/gateway.key ${sharedFiles}.`);
  const secretFileNames =
    options.caKey === undefined ? 'admin.token and tls/ca.key' : 'admin.token';
  print(`Keep ${secretFileNames} private and off the servers.`);
}

function printStartInstructions(path: string): void {
  const name = basename(path);
  const flag = name === configurationFileName ? '' : ` --config ${quoteForShell(name)}`;
  print('Then start each server in its DIR, and check the cluster from here:');
  print(`  gossip-raft server NAME --http 8000 --host 0.0.0.0${flag}`);
  print(`  gossip-raft member list --token-file admin.token${flag}`);
}
