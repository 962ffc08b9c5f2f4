import { once } from 'node:events';
import { type IncomingMessage, request as requestHttp } from 'node:http';
import type { ClientHttp2Session } from 'node:http2';
import { request as requestHttps } from 'node:https';
import type { MethodDefinition } from '@grpc/grpc-js';
import { methodsByGrpcPath } from '../../../src/etcd/services/methods.ts';
import { encodeRequest, encodeTransact } from '../../../src/machines/runtime/command.ts';
import { encodeQuery, queryCodec } from '../../../src/machines/runtime/query.ts';
import type { QueryName } from '../../../src/machines/runtime/registry.ts';
import { decodeResult } from '../../../src/machines/runtime/result.ts';
import { ClientToServer, Raft } from '../../../src/transport/grpc/proto-definitions.ts';
import { writeCommands } from '../../../src/transport/wire/commands.ts';
import { identityWithoutId } from '../../fixtures/test-cluster.ts';
import { fill, toTransaction } from '../../requests/fill.ts';
import type { HttpRequest } from '../../requests/route-rows.ts';
import type { Messages } from '../../requests/rpc-rows.ts';
import type { NamedLoad } from '../../requests/table.ts';
import { times } from '../../requests/times.ts';
import { connectGrpc, GrpcCall } from './grpc-call.ts';
import type { Target } from './neighbour-cluster.ts';

/* Sends a row without the SDK, whose retries and limits would protect the servers. */

export type Volley = {
  readonly target: Target;
  readonly count: number;
  readonly readsResponses: boolean;
  readonly deadlineMs: number;
  /** Closes all connections. */
  readonly signal: AbortSignal;
  /** Called for the first and all further bytes of a successful response. */
  onData(sizeBytes: number): void;
};
/** For each request that has ended: `ok`, or the reason of the failure. */
type Outcomes = Promise<string[]>;

type Refusal = { readonly reason: string; readonly detail: string } | null;
type Reply = {
  readonly refused?: Refusal;
  readonly ended?: Refusal;
  readonly sessionId?: number;
  readonly acks?: readonly { readonly result: Uint8Array }[];
};
type Rpc = MethodDefinition<object, Reply>;

const connectionsMax = 10;
const rpcs: Readonly<Record<string, unknown>> = { ...ClientToServer.service, ...Raft.service };
const getRpc = (name: string): Rpc => rpcs[name] as Rpc;
const findRefusal = ({ refused, ended }: Reply): string | undefined => {
  const refusal = refused ?? ended;
  return refusal ? `${refusal.reason} ${refusal.detail}` : undefined;
};
const aborted = async (signal: AbortSignal): Promise<string> => {
  if (!signal.aborted) await once(signal, 'abort');
  return 'unanswered';
};

/** Encodes a row once, and returns a function that sends it. */
export function prepare(row: NamedLoad, input: object): (volley: Volley) => Outcomes {
  const { kind, name, copies = 1 } = row;
  if (kind === 'http') return prepareHttp(name, input as HttpRequest);
  if (kind === 'grpc') return prepareRpc(name, input as Messages);
  if (kind === 'etcd') return prepareEtcd(name, input as Messages);
  if (kind === 'query') {
    const fields = encodeQuery(name as QueryName, fill(queryCodec(name), input) as never);
    return prepareRpc('Query', [{ name, fields }]);
  }
  const transaction = toTransaction(kind, name, input, copies);
  const request = encodeRequest({ idempotency: undefined, transaction });
  return async volley => {
    const connections = openConnections(volley, volley.target.grpcPort);
    const count = Math.ceil(volley.count / connections.length);
    const sessions = connections.map(connection =>
      write(connection, request, { ...volley, count }),
    );
    return (await Promise.all(sessions)).flat();
  };
}

function prepareHttp(name: string, [path, value, type = 'application/json']: HttpRequest) {
  const [method] = name.split(' ');
  const body = Buffer.from(typeof value === 'string' ? value : (JSON.stringify(value) ?? ''));
  const send = async (volley: Volley, index: number): Promise<string> => {
    const { target, signal, deadlineMs } = volley;
    const { access, httpPorts } = target;
    const headers = {
      'x-gossip-raft': '1',
      'x-deadline-ms': deadlineMs,
      ...(body.length > 0 && { 'content-type': type }),
      ...(access && { authorization: `Bearer ${access.token}` }),
    };
    const port = httpPorts[index % httpPorts.length];
    const options = { host: '127.0.0.1', port, method, path, headers, signal, agent: false };
    const request = access ? requestHttps({ ...options, ca: access.ca }) : requestHttp(options);
    request.on('error', () => undefined).end(body);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    response.on('error', () => undefined);
    if (!volley.readsResponses) return aborted(signal);
    const isOk = (response.statusCode ?? 0) < 300;
    let problem = '';
    for await (const chunk of response) {
      if (isOk) volley.onData(chunk.length);
      else problem += chunk;
    }
    if (isOk) return 'ok';
    const { code, detail } = JSON.parse(problem);
    return volley.count === 1 ? `${code} ${detail}` : code;
  };
  return (volley: Volley): Outcomes =>
    Promise.all(
      times(volley.count, index =>
        send(volley, index).catch(({ code }) => (volley.signal.aborted ? 'unanswered' : code)),
      ),
    );
}

function prepareRpc(name: string, messages: Messages) {
  const { path, requestSerialize, responseDeserialize, requestStream } = getRpc(name);
  const encoded = messages.map(message => requestSerialize({ ...identityWithoutId, ...message }));
  const check = (reply: Buffer): string | undefined => findRefusal(responseDeserialize(reply));
  return (volley: Volley): Outcomes =>
    callAll(volley, volley.target.grpcPort, { path, encoded, staysOpen: requestStream, check });
}

function prepareEtcd(name: string, messages: Messages) {
  const [path, method] = [...methodsByGrpcPath].find(([path]) => path.endsWith(`.${name}`)) ?? [];
  if (path === undefined || method === undefined) throw new Error(`etcd has no method ${name}`);
  const encoded = messages.map(message => method.requestType.encode(message).finish());
  return (volley: Volley): Outcomes =>
    callAll(volley, volley.target.etcdPort, { path, encoded, staysOpen: method.hasRequestStream });
}

function openConnections({ count, target, signal }: Volley, port: number): ClientHttp2Session[] {
  return times(Math.min(count, connectionsMax), () => {
    const connection = connectGrpc(port, target.access);
    signal.addEventListener('abort', () => connection.destroy());
    return connection;
  });
}

type EncodedCall = {
  readonly path: string;
  readonly encoded: readonly Uint8Array[];
  readonly staysOpen: boolean;
  /** Returns the refusal that a reply contains. */
  check?(reply: Buffer): string | undefined;
};

function callAll(volley: Volley, port: number, { path, encoded, staysOpen, check }: EncodedCall) {
  const { target, deadlineMs, signal } = volley;
  const callOnce = async (connection: ClientHttp2Session): Promise<string> => {
    const call = new GrpcCall(connection, path, target.access, deadlineMs);
    const upload = async (): Promise<void> => {
      for (const message of encoded) await call.send(message, signal);
      if (!staysOpen) call.end();
    };
    // The status of the call reports a failure.
    upload().catch(() => undefined);
    if (!volley.readsResponses) return aborted(signal);
    for await (const reply of call.read()) {
      const refusal = check?.(reply);
      if (refusal !== undefined) return refusal;
      volley.onData(reply.length);
    }
    return signal.aborted ? 'unanswered' : call.status;
  };
  const connections = openConnections(volley, port);
  const count = Math.ceil(volley.count / connections.length);
  return Promise.all(connections.flatMap(connection => times(count, () => callOnce(connection))));
}

function listOutcomes(reply: Reply): string[] {
  const outcomes = (reply.acks ?? []).map(ack => {
    const result = decodeResult(ack.result);
    if (result.type === 'aborted') return result.reason;
    return result.type === 'done' ? 'ok' : result.type;
  });
  return outcomes.concat(findRefusal(reply) ?? []);
}

/** Opens a session and sends the transaction `count` times, as fast as the leader reads. */
async function write(connection: ClientHttp2Session, request: Buffer, volley: Volley): Outcomes {
  const { target, count, deadlineMs, signal } = volley;
  const open = (name: string) => {
    const { path, requestSerialize, responseDeserialize } = getRpc(name);
    const call = new GrpcCall(connection, path, target.access, 10 * deadlineMs);
    const send = (message: object): Promise<void> =>
      call.send(requestSerialize({ ...identityWithoutId, ...message }), signal);
    async function* read(): AsyncGenerator<Reply> {
      for await (const reply of call.read()) yield responseDeserialize(reply);
    }
    return { call, send, replies: read() };
  };
  const ask = async (name: string, message: object) => {
    const { call, send, replies } = open(name);
    await send(message);
    call.end();
    const first: Reply | undefined = (await replies.next()).value;
    const failure = first === undefined ? call.status : findRefusal(first);
    if (failure !== undefined) throw new Error(failure);
    return { first, replies };
  };
  const outcomes: string[] = [];
  let sentCount = count;
  const collect = async (replies: AsyncIterable<Reply>): Promise<void> => {
    for await (const reply of replies) {
      for (const { result } of reply.acks ?? []) volley.onData(result.length);
      outcomes.push(...listOutcomes(reply));
      if (outcomes.length >= sentCount) return;
    }
  };
  try {
    const session =
      (await ask('OpenSession', { nonce: crypto.randomUUID() })).first?.sessionId ?? 0;
    const acks = await ask('AckEntries', { sessionId: session, isBulkSession: true });
    const puts = open('PutEntries');
    const collected = volley.readsResponses
      ? Promise.race([collect(acks.replies), collect(puts.replies)])
      : aborted(signal);
    const endsAtMs = performance.now() + deadlineMs;
    for (let sequence = 1; sequence <= sentCount; sequence += 1) {
      const turnWaitMs = Math.max(1, Math.floor(endsAtMs - performance.now()));
      // Like a real client, give up on the requests whose deadline has passed before their upload.
      if (turnWaitMs === 1) sentCount = sequence;
      const command = encodeTransact({ session, ackedBelow: 1 }, [{ sequence, request }]);
      for (const piece of writeCommands({ requestId: sequence, turnWaitMs }, [command]))
        await puts.send(piece);
    }
    await collected;
  } catch (error) {
    if (!signal.aborted) outcomes.push((error as Error).message);
  }
  return times(count, index => outcomes[index] ?? (index < sentCount ? 'unanswered' : 'unsent'));
}
