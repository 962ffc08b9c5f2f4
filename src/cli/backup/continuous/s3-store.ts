import { createHash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { AwsV4Signer } from 'aws4fetch';
import { XMLParser } from 'fast-xml-parser';
import { parseGatewayUrl } from '../../../common/addresses.ts';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { computeBackoffMs } from '../../../common/platform/backoff.ts';
import { type ListedObject, type ObjectStore, StoreError } from './store.ts';

const retriesMax = 3;
const backoff = { firstMs: 200, maxMs: 1000 };
const downloadTimeoutMs = 120_000;
/** An upload gets this long, and the time that its size takes at the slowest supported rate. */
const uploadTimeoutMs = 10_000;
const uploadMinBytesPerMs = 50;

const parser = new XMLParser({
  parseTagValue: false,
  trimValues: false,
  htmlEntities: true,
  isArray: name => name === 'Contents',
});

type S3Document = {
  readonly Error?: { readonly Code?: string; readonly Message?: string };
  readonly ListBucketResult?: {
    readonly Contents?: readonly { readonly Key: string; readonly Size: string }[];
    readonly NextContinuationToken?: string;
  };
};

/** Stores objects in S3 or a compatible store. All settings come from the `AWS_*` variables. */
export class S3Store implements ObjectStore {
  readonly name: string;
  readonly #prefix: string;
  readonly #bucketUrl: string;
  readonly #signing: Omit<ConstructorParameters<typeof AwsV4Signer>[0], 'url'>;

  constructor(target: string, env: NodeJS.ProcessEnv) {
    const [bucket = '', ...folders] = target.slice('s3://'.length).replace(/\/$/, '').split('/');
    // Do not quote the target, which may contain a password.
    if (!/^\w[\w.-]*$/.test(bucket) || folders.some(folder => /^\.{0,2}$/.test(folder)))
      throw new StartupError('the target is invalid; expected s3://BUCKET/PREFIX/');
    this.#prefix = folders.map(folder => `${folder}/`).join('');
    this.name = `s3://${bucket}/${this.#prefix}`;
    const read = (name: string): string | undefined => env[name]?.trim() || undefined;
    const accessKeyId = read('AWS_ACCESS_KEY_ID');
    const secretAccessKey = read('AWS_SECRET_ACCESS_KEY');
    if (accessKeyId === undefined || secretAccessKey === undefined) {
      throw new StartupError(
        `${this.name} needs credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
      );
    }
    const region = read('AWS_REGION') ?? read('AWS_DEFAULT_REGION') ?? 'us-east-1';
    const sessionToken = read('AWS_SESSION_TOKEN') ?? '';
    const cache = new Map();
    this.#signing = { service: 's3', region, accessKeyId, secretAccessKey, sessionToken, cache };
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
    for (let cursor = ''; ; ) {
      const page = parseXml(await this.#send('GET', query + cursor)).ListBucketResult;
      if (page === undefined)
        throw new StoreError(
          `${this.#bucketUrl} is not an S3 bucket; check AWS_ENDPOINT_URL`,
          false,
        );
      for (const { Key, Size } of page.Contents ?? [])
        objects.push({ key: Key.slice(this.#prefix.length), sizeBytes: Number(Size) });
      if (!page.NextContinuationToken) return objects;
      cursor = `&continuation-token=${encodeURIComponent(page.NextContinuationToken)}`;
    }
  }

  get(key: string): Promise<Buffer | undefined> {
    return this.#send('GET', this.#toPath(key));
  }

  async put(key: string, bytes: Buffer): Promise<void> {
    await this.#send('PUT', this.#toPath(key), bytes);
  }

  async remove(key: string): Promise<void> {
    await this.#send('DELETE', this.#toPath(key));
  }

  #toPath(key: string): string {
    return `/${encodeURIComponent(this.#prefix + key).replaceAll('%2F', '/')}`;
  }

  async #send(method: string, path: string, body?: Buffer): Promise<Buffer | undefined> {
    for (let retries = 0; ; retries += 1) {
      try {
        return await this.#attempt(method, path, body);
      } catch (error) {
        if (!(error instanceof StoreError && error.isTransient) || retries === retriesMax)
          throw error;
        await wait(computeBackoffMs(retries, backoff));
      }
    }
  }

  async #attempt(method: string, path: string, body?: Buffer): Promise<Buffer | undefined> {
    const url = this.#bucketUrl + path;
    // The store refuses a body that was damaged on its way.
    const checksum = body && { 'content-md5': createHash('md5').update(body).digest('base64') };
    const signer = new AwsV4Signer({ ...this.#signing, url, method, headers: checksum ?? {} });
    const { headers } = await signer.sign();
    const signal = AbortSignal.timeout(
      body ? uploadTimeoutMs + Math.ceil(body.length / uploadMinBytesPerMs) : downloadTimeoutMs,
    );
    const fail = (error: Error): never => {
      const { message, code } = (error.cause ?? error) as NodeJS.ErrnoException;
      throw new StoreError(`cannot reach ${this.#bucketUrl}: ${message || code}`, true, error);
    };
    const request = { method, headers, body: body ?? null, signal, redirect: 'manual' } as const;
    const response = await fetch(url, request).catch(fail);
    const bytes = Buffer.from(await response.arrayBuffer().catch(fail));
    if (response.ok) return bytes;
    const { status } = response;
    const { Code = `HTTP ${status}`, Message = 'not an S3 response' } = parseXml(bytes).Error ?? {};
    if (Code === 'NoSuchKey' && method !== 'PUT') return undefined;
    const isTransient = status >= 500 || status === 429 || Code === 'RequestTimeout';
    const advice = isTransient ? '' : '; check the bucket, its permissions and the AWS_* variables';
    const message = `${this.#bucketUrl} refused a ${method} with ${Code} (${Message})${advice}`;
    throw new StoreError(message, isTransient);
  }
}

function parseXml(bytes: Buffer | undefined): S3Document {
  try {
    return parser.parse(bytes ?? '');
  } catch {
    return {};
  }
}
