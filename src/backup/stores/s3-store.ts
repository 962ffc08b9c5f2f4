import { createHash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { AwsV4Signer } from 'aws4fetch';
import { parseGatewayUrl } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { AbortScope } from '../../common/platform/abort.ts';
import { computeBackoffMs } from '../../common/platform/backoff.ts';
import { type CredentialProvider, createCredentialProvider } from './s3-credentials.ts';
import { parseListing, readResponse } from './s3-response.ts';
import { CredentialsError, type ListedObject, type ObjectStore, StoreError } from './store.ts';

/** A backup continues where it has failed, but a restore must start over. */
const retriesMax = 3;
const restoreRetryMinutes = 5;
const backoff = { firstMs: 200, maxMs: 10_000 };
const noticeIntervalMs = 10_000;
const downloadTimeoutMs = 120_000;
/**
 * The time for the response to a download to begin, which triples with each retry. A connection to
 * a machine that has vanished is not reset, but a new one may reach its successor.
 */
const firstResponseTimeoutMs = 10_000;
/** An upload gets this long, and the time that its size takes at the slowest supported rate. */
const uploadTimeoutMs = 10_000;
const uploadMinBytesPerMs = 50;

type S3Request = {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** The object's key, or the prefix of a listing. */
  readonly key: string;
  /** Makes the request a listing. */
  readonly query?: string;
  readonly body?: Buffer;
};

/** Stores objects in S3 or a compatible store. All settings come from the `AWS_*` variables. */
export class S3Store implements ObjectStore {
  readonly name: string;
  readonly #prefix: string;
  readonly #bucketUrl: string;
  readonly #region: string;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  readonly #createProvider: () => CredentialProvider;
  readonly #onRetry: ((message: string) => void) | undefined;
  #getCredentials: CredentialProvider;
  #hasResponded = false;
  #noticedAtMs = Number.NEGATIVE_INFINITY;

  constructor(target: string, env: NodeJS.ProcessEnv, onRetry?: (message: string) => void) {
    const [bucket = '', ...folders] = target.slice('s3://'.length).replace(/\/$/, '').split('/');
    // Do not quote the target, which may contain a password.
    if (!/^\w[\w.-]*$/.test(bucket) || folders.some(folder => /^\.{0,2}$/.test(folder)))
      throw new StartupError('the target is invalid; expected s3://BUCKET/PREFIX/');
    this.#prefix = folders.map(folder => `${folder}/`).join('');
    this.name = `s3://${bucket}/${this.#prefix}`;
    const read = (name: string): string | undefined => env[name]?.trim() || undefined;
    const region = read('AWS_REGION') ?? read('AWS_DEFAULT_REGION') ?? 'us-east-1';
    this.#region = region;
    this.#onRetry = onRetry;
    this.#createProvider = () => createCredentialProvider(this.name, read, region);
    this.#getCredentials = this.#createProvider();
    const url =
      read('AWS_ENDPOINT_URL_S3') ??
      read('AWS_ENDPOINT_URL') ??
      `https://s3.${region}.amazonaws.com`;
    // An address without a scheme must not mean plain HTTP.
    const endpoint = url.includes('://') ? parseGatewayUrl(url) : undefined;
    if (endpoint === undefined) {
      throw new StartupError(
        'AWS_ENDPOINT_URL or AWS_REGION is invalid; expected a URL such as ' +
          'https://s3.example.com:9000, and a region such as eu-west-1',
      );
    }
    this.#bucketUrl = `${endpoint}/${bucket}`;
  }

  async list(prefix: string): Promise<ListedObject[]> {
    const objects: ListedObject[] = [];
    const query = `?list-type=2&prefix=${encodeURIComponent(this.#prefix + prefix)}`;
    const subject = `${this.#bucketUrl}/${this.#prefix}${prefix}`;
    const tokens = new Set<string>();
    for (let cursor = ''; ;) {
      const page = await this.#retry(async retries => {
        const body = await this.#send(
          { method: 'GET', key: prefix, query: query + cursor },
          retries,
        );
        return parseListing(body ?? Buffer.alloc(0), subject);
      });
      for (const object of page.objects)
        objects.push({ ...object, key: object.key.slice(this.#prefix.length) });
      if (page.token === undefined) return objects;
      if (tokens.has(page.token))
        throw new StoreError(
          `the listing of ${subject} repeats a page; the store must support ListObjectsV2`,
          false,
        );
      tokens.add(page.token);
      cursor = `&continuation-token=${encodeURIComponent(page.token)}`;
    }
  }

  get(key: string): Promise<Buffer | undefined> {
    return this.#retry(retries => this.#send({ method: 'GET', key }, retries));
  }

  async put(key: string, body: Buffer): Promise<void> {
    await this.#retry(retries => this.#send({ method: 'PUT', key, body }, retries));
  }

  async remove(key: string): Promise<void> {
    await this.#retry(retries => this.#send({ method: 'DELETE', key }, retries));
  }

  async #retry<Result>(attempt: (retries: number) => Promise<Result>): Promise<Result> {
    const deadlineMs = performance.now() + restoreRetryMinutes * 60_000;
    for (let retries = 0; ; retries += 1) {
      try {
        return await attempt(retries);
      } catch (error) {
        // Another program may have renewed the profile.
        if (error instanceof CredentialsError && retries === 0)
          this.#getCredentials = this.#createProvider();
        else if (!(error instanceof StoreError && error.isTransient)) throw error;
        else if (retries >= retriesMax) this.#keepWaiting(error, deadlineMs);
        await wait(computeBackoffMs(retries, backoff));
      }
    }
  }

  /** Throws the error unless a restore should wait. A store that never responded is a wrong address. */
  #keepWaiting(error: StoreError, deadlineMs: number): void {
    const nowMs = performance.now();
    if (this.#onRetry === undefined || !this.#hasResponded || nowMs > deadlineMs) throw error;
    if (nowMs - this.#noticedAtMs < noticeIntervalMs) return;
    this.#noticedAtMs = nowMs;
    this.#onRetry(`${error.message}; retrying for up to ${restoreRetryMinutes} minutes`);
  }

  async #send(
    { method, key, query, body }: S3Request,
    retries: number,
  ): Promise<Buffer | undefined> {
    const path = `/${encodeURIComponent(this.#prefix + key).replaceAll('%2F', '/')}`;
    const url = this.#bucketUrl + (query ?? path);
    const action = `a ${query === undefined ? method : 'listing'} of ${this.name}${key}`;
    // The store refuses a body that was damaged on its way.
    const checksum = body && { 'content-md5': createHash('md5').update(body).digest('base64') };
    const signer = new AwsV4Signer({
      ...(await this.#getCredentials()),
      service: 's3',
      region: this.#region,
      cache: this.#signingKeys,
      url,
      method,
      headers: checksum ?? {},
    });
    const { headers } = await signer.sign();
    const timeoutMs = body
      ? uploadTimeoutMs + Math.ceil(body.length / uploadMinBytesPerMs)
      : downloadTimeoutMs;
    const responseMs = body
      ? timeoutMs
      : Math.min(timeoutMs, firstResponseTimeoutMs * 3 ** retries);
    const scope = new AbortScope(AbortSignal.timeout(timeoutMs));
    const timer = setTimeout(
      () => scope.abort(new Error(`no response within ${responseMs / 1000} s`)),
      responseMs,
    );
    const { signal } = scope;
    const fail = (error: Error): never => {
      const { message, code } = (error.cause ?? error) as NodeJS.ErrnoException;
      throw new StoreError(
        `cannot reach ${this.#bucketUrl} for ${action}: ${message || code}`,
        true,
        error,
      );
    };
    const request = { method, headers, body: body ?? null, signal, redirect: 'manual' } as const;
    const response = await fetch(url, request)
      .catch(fail)
      .finally(() => clearTimeout(timer));
    this.#hasResponded = true;
    return readResponse(response, Buffer.from(await response.arrayBuffer().catch(fail)), {
      refusal: `${this.#bucketUrl} refused ${action}`,
      mayBeAbsent: method !== 'PUT' && query === undefined,
    });
  }
}
