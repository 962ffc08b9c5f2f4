import { execFileSync } from 'node:child_process';
import { createHash, randomUUID, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { isIP, isIPv6 } from 'node:net';
import { join, relative, resolve } from 'node:path';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

const configurationFile = 'cluster-configuration.json';
const settingsFile = 'deployment.json';
/** Below the ephemeral range, where an outgoing connection could take the port in a restart. */
const defaultPort = 7051;
const defaultHttpPort = 8081;

/** Reads UTF-8, or UTF-16 with a byte order mark, as the servers do. */
const readText = path => legacyHookDecode(readFileSync(path));

export const formatAddress = (host, port) => `${isIPv6(host) ? `[${host}]` : host}:${port}`;

/** The operator's directory: the configuration, all credentials and the options of earlier runs. */
export class ClusterDirectory {
  /** The validated configuration. Undefined until a new cluster is saved. */
  configuration;
  #release;
  #load;
  /** The lines of `.env` that are settings. The others can be an application's secrets. */
  #envFile;

  static async open(release, options) {
    const { loadConfiguration } = await release.import('config/load-configuration.js');
    const cluster = new ClusterDirectory(release, options, loadConfiguration);
    if (!options.stop) await cluster.#readEnvFile();
    return cluster;
  }

  constructor(release, options, loadConfiguration) {
    this.path = resolve(options.dir);
    this.configurationPath = join(this.path, configurationFile);
    this.isSecured = !options.insecure;
    this.port = options.port ?? defaultPort;
    this.settings = this.#mergeSettings(options);
    this.#release = release;
    // The operator's environment does not apply on the hosts.
    this.#load = () => loadConfiguration(this.configurationPath, {});
    if (existsSync(this.configurationPath)) {
      this.configuration = this.#load();
      if (!options.stop) this.#assertOptionsMatch(options);
    } else if (options.stop) {
      throw new Error(`there is no deployment in ${this.path}; pass its directory with --dir`);
    }
  }

  /** Creates the configuration and credentials of a new cluster, and records the options. */
  save(targets) {
    mkdirSync(this.path, { recursive: true, mode: 0o700 });
    if (this.configuration === undefined) {
      const nodes = targets.map(({ name, host, port }) => [name, formatAddress(host, port)]);
      if (this.isSecured) {
        const args = ['init', '--dir', this.path, ...nodes.map(node => node.join('='))];
        execFileSync(process.execPath, [this.#release.main, ...args], { stdio: 'pipe' });
      } else this.#write(configurationFile, { nodes: Object.fromEntries(nodes) });
      this.configuration = this.#load();
    }
    this.#write(settingsFile, this.settings);
  }

  /** Returns the files of one server by path. They never include the CA key or a token. */
  readServerFiles(name) {
    const document = this.#readDocument();
    const files = { '.env': this.#envFile };
    if (this.isSecured) {
      for (const file of ['ca.pem', `servers/${name}.pem`, `servers/${name}.key`]) {
        const path = join(this.tlsPath, file);
        if (!existsSync(path)) {
          throw new Error(`${path} does not exist; create it with "gossip-raft tls issue"`);
        }
        files[`tls/${file}`] = readText(path);
      }
      if (files['tls/ca.pem'].includes('PRIVATE KEY')) {
        throw new Error(`${this.tlsPath}/ca.pem contains a private key; move the key to ca.key`);
      }
      document.security.tls = './tls';
      for (const [part, path] of Object.entries(this.configuration.security.https ?? {})) {
        document.security.https[part] = `tls/https.${part}`;
        files[`tls/https.${part}`] = readText(path);
      }
    } else {
      // --insecure declares the hosts' network trusted.
      document.security ??= { mode: 'off' };
    }
    // Written last, so that a running server finds the credentials that it refers to.
    return { ...files, [configurationFile]: formatJson(document) };
  }

  /** The revoked certificates, of which a backup may lack the latest. */
  readRevocations() {
    return this.isSecured ? this.#read(join(this.tlsPath, 'revoked.jsonl')) : undefined;
  }

  /** Whether the server would present a certificate to HTTPS clients that does not name its host. */
  lacksAddress({ name, host }) {
    if (!this.isSecured || this.configuration === undefined || this.configuration.security.https)
      return false;
    const certificate = new X509Certificate(this.#read(join(this.tlsPath, `servers/${name}.pem`)));
    return !(isIP(host)
      ? certificate.checkIP(host)
      : certificate.checkHost(host.replace(/\.$/, '')));
  }

  get machinePaths() {
    return (this.settings.machine ?? []).map(path => resolve(this.path, path));
  }

  get tlsPath() {
    return this.configuration.security.tls;
  }

  /** Hashes the settings that need a restart. Servers reload members, credentials and the allow list. */
  hashStartupSettings() {
    const document = { ...this.#readDocument(), nodes: undefined, security: this.isSecured };
    document.num_nodes = undefined;
    if (document.workloads) document.workloads.allow = undefined;
    const text = JSON.stringify([document, this.#envFile]);
    return createHash('sha256').update(text).digest('hex');
  }

  async #readEnvFile() {
    // From this checkout, because the release of --from can be an older one.
    const { SettingSources } = await import('../../dist/src/config/setting-sources.js');
    const { filterEnvFile } = await import('../../dist/src/config/env-file.js');
    const sources = new SettingSources(this.configurationPath, {});
    for (const warning of sources.listWarnings()) process.stderr.write(`warning: ${warning}\n`);
    this.#envFile = filterEnvFile(join(this.path, '.env'), sources.listFileSettings());
  }

  #mergeSettings(options) {
    const saved = JSON.parse(this.#read(settingsFile) ?? '{}');
    for (const name of ['prefix', 'unprivileged']) {
      if (saved.id !== undefined && options[name] !== undefined && options[name] !== saved[name]) {
        throw new Error(`--${name} differs from the first deployment of ${this.path}; omit it`);
      }
    }
    const merged = { id: randomUUID(), httpPort: defaultHttpPort, ...saved, ...options };
    const { id, httpPort, bind, prefix, unprivileged, etcd, machine } = merged;
    // A file within the directory is still found after the directory has moved.
    const shorten = path => (path.startsWith(`${this.path}/`) ? relative(this.path, path) : path);
    const features = { etcd: etcd || undefined, machine: (machine || undefined)?.map(shorten) };
    // A `.env` that precedes the first deployment can be an application's, with its own short names.
    const hasSharedEnvFile =
      saved.id === undefined ? existsSync(join(this.path, '.env')) : saved.hasSharedEnvFile;
    return { id, httpPort, bind, prefix, unprivileged, hasSharedEnvFile, ...features };
  }

  #assertOptionsMatch({ port }) {
    const { security, nodes, path } = this.configuration;
    const hasSecurity = security !== undefined && security.mode !== 'off';
    if (hasSecurity && !this.isSecured) throw new Error(`${path} is secured; omit --insecure`);
    if (!hasSecurity && this.isSecured) {
      throw new Error(`${path} is not secured; run "gossip-raft security init" or pass --insecure`);
    }
    if (port !== undefined && port !== Object.values(nodes)[0].port) {
      throw new Error(`--port applies only to a new cluster; change the ports in ${path}`);
    }
  }

  #readDocument() {
    return JSON.parse(this.#read(configurationFile) ?? '{}');
  }

  #read(file) {
    const path = resolve(this.path, file);
    return existsSync(path) ? readText(path) : undefined;
  }

  #write(file, value) {
    writeFileSync(join(this.path, file), formatJson(value));
  }
}

const formatJson = value => `${JSON.stringify(value, undefined, 2)}\n`;
