import {
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { loadSync, type MethodDefinition } from '@grpc/proto-loader';
import { until } from '../fixtures/until.ts';

// biome-ignore lint/suspicious/noExplicitAny: tests read arbitrary fields of decoded responses.
export type Message = any;

export type ClientOptions = {
  readonly ca?: string;
  readonly keyPair?: { readonly cert: string; readonly key: string };
  readonly metadata?: Readonly<Record<string, string>>;
};

const etcdProtoPaths = ['etcd', 'etcd-lock', 'etcd-election'].map(name => `proto/${name}.proto`);
const definitions = loadSync(etcdProtoPaths, { keepCase: true, longs: String, enums: String });
const asIs = (bytes: Buffer): Buffer => bytes;

/** Lets tests write keys and values as one-byte strings. */
function mapBytes(value: Message, byteFields: readonly string[] = [], field = ''): Message {
  if (Buffer.isBuffer(value)) return value.toString('latin1');
  if (byteFields.includes(field)) return Buffer.from(value, 'latin1');
  if (Array.isArray(value)) return value.map(item => mapBytes(item, byteFields));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, mapBytes(item, byteFields, name)]),
  );
}

const packages: Record<string, string> = { Lock: 'v3lockpb', Election: 'v3electionpb' };

function toCodec(name: string) {
  const [service = '', method = ''] = name.split('/');
  const byteFields = ['key', 'value', service in packages ? 'name' : 'range_end'];
  const methods = definitions[`${packages[service] ?? 'etcdserverpb'}.${service}`] as Record<
    string,
    MethodDefinition<object, object>
  >;
  const { path, requestSerialize, responseDeserialize } = methods[method] as MethodDefinition<
    object,
    object
  >;
  const serialize = (request: object): Buffer => requestSerialize(mapBytes(request, byteFields));
  return [
    path,
    serialize,
    (bytes: Buffer): Message => mapBytes(responseDeserialize(bytes)),
  ] as const;
}

/** Resolves with `ok`, or with the status code and message of the failure. */
export const outcome = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    ({ code, details }: ServiceError) => `${code} ${details}`,
  );

/**
 * A grpc-js client of one etcd port. Methods are named like `KV/Put`.
 * As in etcd, a response omits the fields that have their default values.
 */
export class EtcdClient {
  readonly #client: Client;
  readonly #metadata = new Metadata();

  constructor(port: number, { ca, keyPair, metadata = {} }: ClientOptions = {}) {
    const [key, cert] = [keyPair?.key, keyPair?.cert].map(pem => (pem ? Buffer.from(pem) : null));
    const security = ca
      ? credentials.createSsl(Buffer.from(ca), key, cert)
      : credentials.createInsecure();
    this.#client = new Client(`127.0.0.1:${port}`, security, {
      'grpc.enable_http_proxy': 0,
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': -1,
      ...(ca ? { 'grpc.ssl_target_name_override': 'localhost' } : {}),
    });
    for (const [name, value] of Object.entries(metadata)) this.#metadata.set(name, value);
  }

  call(name: string, request: object = {}, timeoutMs = 30_000): Promise<Message> {
    return this.#unary(...toCodec(name), request, timeoutMs);
  }

  /** Sends arbitrary bytes to any path. */
  callRaw(path: string, request: Buffer): Promise<Buffer> {
    return this.#unary(path, asIs, asIs, request, 30_000);
  }

  put(key: string, value = '', fields: object = {}): Promise<Message> {
    return this.call('KV/Put', { key, value, ...fields });
  }

  async get(key: string, fields: object = {}): Promise<string | undefined> {
    return (await this.call('KV/Range', { key, ...fields })).kvs?.[0]?.value;
  }

  open(name: string): EtcdStream {
    return new EtcdStream(this.#client.makeBidiStreamRequest(...toCodec(name), this.#metadata));
  }

  /** Starts a call with one request, so that a test can watch or cancel it while it waits. */
  start(name: string, request?: object): EtcdStream {
    const stream = this.open(name);
    if (request !== undefined) stream.call.write(request);
    stream.call.end();
    return stream;
  }

  close(): void {
    this.#client.close();
  }

  #unary<Request>(
    path: string,
    serialize: (request: Request) => Buffer,
    deserialize: (bytes: Buffer) => Message,
    request: Request,
    timeoutMs: number,
  ): Promise<Message> {
    const options = { deadline: Date.now() + timeoutMs };
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        serialize,
        deserialize,
        request,
        this.#metadata,
        options,
        (error, response) => (error ? reject(error) : resolve(response)),
      );
    });
  }
}

export class EtcdStream {
  readonly call: ClientDuplexStream<object, Message>;
  readonly responses: Message[] = [];
  /** The status code and message, once the call has ended. */
  status: string | undefined;

  constructor(call: ClientDuplexStream<object, Message>) {
    this.call = call;
    call.on('data', response => this.responses.push(response)).on('error', () => undefined);
    call.on('status', ({ code, details }) => {
      this.status = `${code} ${details}`.trim();
    });
  }

  /** Sends a request, if one is given, and returns the next response, or the status at the end. */
  next(request?: object): Promise<Message> {
    if (request !== undefined) this.call.write(request);
    return until('a response', () => this.responses.shift() ?? this.status);
  }
}
