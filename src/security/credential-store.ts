/*
 * This module loads, checks and issues certificates, accepts TLS connections, and hashes tokens and
 * passwords. A process gets its current credentials from `CredentialStore`.
 */

import { isDeepStrictEqual } from 'node:util';
import { StartupError } from '../common/errors/startup-error.ts';
import { startPolling } from '../common/platform/polling.ts';
import { readFileVersion } from '../common/platform/read-file.ts';
import { loadSecuritySettings } from '../config/load-configuration.ts';
import type { SecuritySettings } from '../config/security-settings.ts';
import { followCaFile, type Trust } from './ca-file.ts';
import {
  type Credentials,
  type HttpsCertificate,
  loadAdminTokenHash,
  loadHttpsCertificate,
  loadTlsMaterial,
  type MaterialOptions,
  type TlsMaterial,
} from './credentials.ts';
import { caFile, findKeyPairFiles } from './tls-files.ts';

const pollIntervalMs = 500;

export type CredentialSource = {
  /** Configuration file to follow. Its `security` section takes precedence over `security`. */
  readonly path?: string | undefined;
  readonly security?: SecuritySettings | undefined;
  /** Set if the file is the XML file of this server. */
  readonly ownServer?: string | undefined;
};

export type CredentialStoreOptions = MaterialOptions &
  Trust & {
    /** Whether to load `security.https`. A problem with those files never throws. */
    readonly servesHttps?: boolean | undefined;
    /** Called once for each change that cannot be applied. */
    readonly warn?: ((message: string) => void) | undefined;
  };

type ChangeListener = (current: Credentials, previous: Credentials) => void;

/**
 * The security mode, CAs and certificate of one process, reloaded when their files change. An
 * invalid change leaves the previous values in use, but mode `require` always takes effect.
 */
export class CredentialStore {
  readonly #path: string | undefined;
  readonly #options: CredentialStoreOptions;
  readonly #listeners = new Set<ChangeListener>();
  readonly #getTrust: () => Trust;
  readonly #stopPolling: () => void;
  #source: CredentialSource;
  #settings: SecuritySettings;
  #current: Credentials;
  #hasSeenSecuritySection = false;
  #fileVersions: string;
  #httpsProblem: string | undefined;
  #lastFailure: { readonly message: string; count: number } | undefined;

  /** Throws a StartupError if a required file is missing or invalid. */
  constructor(source: CredentialSource, options: CredentialStoreOptions = {}) {
    const { path, security, ownServer } = source;
    this.#path = path;
    this.#source = { path, security, ownServer };
    this.#options = options;
    this.#getTrust = followCaFile(options);
    this.#settings = security ?? { mode: options.ca === undefined ? 'off' : 'require', tls: 'tls' };
    this.#fileVersions = this.#readFileVersions();
    // Reread the file: the settings that were passed in may be outdated, for example after an agent
    // restart.
    this.#readSettings();
    const tls = this.#loadMaterial(undefined);
    this.#reportFailure(this.#httpsProblem);
    this.#current = { mode: this.#settings.mode, adminTokenHash: this.#loadAdminTokenHash(), tls };
    this.#stopPolling = startPolling(pollIntervalMs, () => this.#poll());
  }

  get current(): Credentials {
    return this.#current;
  }

  /** The configuration file and its latest `security` section, if it has had one. */
  get source(): CredentialSource {
    return this.#source;
  }

  /** The TLS directory. */
  get directory(): string {
    return this.#settings.tls;
  }

  /** Whether `security.https` gives HTTPS clients another certificate than the process's own. */
  get hasHttpsCertificate(): boolean {
    return this.#settings.https !== undefined;
  }

  /** Why the files on disk are not the ones in use. Undefined while they are. */
  get problem(): string | undefined {
    const { message, count = 0 } = this.#lastFailure ?? {};
    return count >= 2 ? message : undefined;
  }

  /** Calls the listener after every change. Returns a function that unsubscribes it. */
  onChange(listener: ChangeListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Rereads the files now. */
  reload(): void {
    const previousCredentials = this.#current;
    const settingsError = this.#readSettings();
    const { mode } = this.#settings;
    let { tls } = previousCredentials;
    let adminTokenHash = this.#settings.adminTokenHash ?? previousCredentials.adminTokenHash;
    try {
      const loadedTls = this.#loadMaterial(tls);
      if (!isDeepStrictEqual(loadedTls, tls)) tls = loadedTls;
      adminTokenHash = this.#loadAdminTokenHash();
      this.#reportFailure(settingsError ?? this.#httpsProblem);
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      const consequenceWithoutTls =
        mode === 'require'
          ? 'all connections are refused until this is fixed'
          : 'security stays off';
      const consequence = tls ? 'the previous certificates stay in use' : consequenceWithoutTls;
      this.#reportFailure(`${error.message}; ${consequence}`);
    }
    // Without valid TLS files, `accept` and `connect` stay `off`. That is safe because they admit
    // anonymous callers anyway. Mode `require` must take effect regardless.
    const isOff = tls === undefined && mode !== 'require';
    const current: Credentials = { mode: isOff ? 'off' : mode, adminTokenHash, tls };
    if (isDeepStrictEqual(current, previousCredentials)) return;
    this.#current = current;
    for (const listener of [...this.#listeners]) listener(current, previousCredentials);
  }

  close(): void {
    this.#stopPolling();
    this.#listeners.clear();
  }

  /** Only servers install the token, so other processes need not have its file. */
  #loadAdminTokenHash(): string | undefined {
    return this.#options.identity?.kind === 'server'
      ? loadAdminTokenHash(this.#settings)
      : this.#settings.adminTokenHash;
  }

  #loadMaterial(previous: TlsMaterial | undefined): TlsMaterial | undefined {
    this.#httpsProblem = undefined;
    if (this.#settings.mode === 'off') return undefined;
    const material = loadTlsMaterial(this.#settings, { ...this.#options, ...this.#getTrust() });
    return { ...material, https: this.#loadHttps(previous?.https) };
  }

  /**
   * Loads `security.https` apart from the other files: only HTTPS clients need it, so it must not
   * keep a server from starting, or a gateway from following a CA rotation.
   */
  #loadHttps(previous: HttpsCertificate | undefined): HttpsCertificate | undefined {
    const files = this.#options.servesHttps ? this.#settings.https : undefined;
    if (files === undefined) return undefined;
    let problem: string;
    try {
      const { https, validityError } = loadHttpsCertificate(files);
      const isExpired = https.chain.some(({ expiresAtMs }) => expiresAtMs < Date.now());
      const isOnlyChoice = previous === undefined || previous.cert === https.cert;
      // Serving an expired certificate tells clients the cause. It is reported as expired.
      if (validityError === undefined || (isExpired && isOnlyChoice)) return https;
      problem = validityError;
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      problem = error.message;
    }
    const substitute = previous ? 'the previous certificate' : "the cluster's own certificate";
    this.#httpsProblem = `${problem}; HTTPS uses ${substitute}`;
    return previous;
  }

  #poll(): void {
    const versions = this.#readFileVersions();
    if (versions === this.#fileVersions && this.#lastFailure === undefined) return;
    this.#fileVersions = versions;
    this.reload();
  }

  /** Updates the settings from the configuration file, or returns why they are unchanged. */
  #readSettings(): string | undefined {
    if (this.#path === undefined) return undefined;
    let error = `${this.#path} has lost its "security" section; to disable it, set "mode": "off"`;
    try {
      const settings = loadSecuritySettings(this.#path);
      if (settings !== undefined) {
        this.#settings = settings;
        this.#source = { ...this.#source, security: settings };
        this.#hasSeenSecuritySection = true;
        return undefined;
      }
    } catch (cause) {
      if (!(cause instanceof StartupError)) throw cause;
      error = cause.message;
    }
    // Keep the current mode: restoring an old configuration file must not disable security.
    const { mode } = this.#settings;
    return this.#hasSeenSecuritySection && mode !== 'off'
      ? `${error}; the mode stays "${mode}"`
      : undefined;
  }

  /**
   * Warns when a reload fails twice in a row with the same message. A single failure is normal,
   * because a certificate and its key are replaced one after the other.
   */
  #reportFailure(message: string | undefined): void {
    if (message !== this.#lastFailure?.message) {
      this.#lastFailure = message === undefined ? undefined : { message, count: 0 };
    }
    if (this.#lastFailure === undefined) return;
    this.#lastFailure.count += 1;
    if (this.#lastFailure.count === 2) this.#options.warn?.(this.#lastFailure.message);
  }

  #readFileVersions(): string {
    const { mode, tls, https, adminTokenFile } = this.#settings;
    const ownFiles = this.#options.identity && findKeyPairFiles(tls, this.#options.identity);
    const files =
      mode === 'off' ? [] : [caFile(tls), ownFiles?.cert, ownFiles?.key, https?.cert, https?.key];
    return [this.#path, adminTokenFile, this.#options.caFile?.path, ...files]
      .map(file => file && readFileVersion(file))
      .join();
  }
}
