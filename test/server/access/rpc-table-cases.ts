import assert from 'node:assert/strict';
import { Client, type MethodDefinition, type ServiceDefinition, status } from '@grpc/grpc-js';
import { ReflectionService } from '@grpc/reflection';
import { service as health } from 'grpc-health-check';
import {
  type ClientAccess,
  ClientCredentials,
} from '../../../src/client/connection/client-credentials.ts';
import { encode } from '../../../src/common/codec/codec.ts';
import { claimRequestCodec } from '../../../src/machines/jobs/operations/worker-operations.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { encodeFilter, encodeQuery } from '../../../src/machines/runtime/query.ts';
import { singleOperation } from '../../../src/machines/runtime/transaction.ts';
import { createToken } from '../../../src/security/token.ts';
import { toGrpcAddress } from '../../../src/transport/grpc/channel-options.ts';
import { prepareChannel } from '../../../src/transport/grpc/dialer.ts';
import {
  ClientToServer,
  Raft,
  reflectionDefinition,
  ServerToServer,
} from '../../../src/transport/grpc/proto-definitions.ts';
import { putKey } from '../../fixtures/commands.ts';
import { identityWithoutId } from '../../fixtures/test-cluster.ts';
import {
  leaseRead,
  prefixFilter,
  type SecuredServers,
  type ServerCase,
  timeoutMs,
} from './secured-servers.ts';

const users = ['admin', 'writer', 'reader', 'monitor', 'backup'];
/** `embedded` is a gateway that uses the certificate of its server. */
const authenticatedCallers = [...users, 'gateway', 'embedded', 'server'];
const everyone = [...authenticatedCallers, 'none'];
const badTokens = ['unknown', 'wrongSecret'];
const writers = ['admin', 'writer'];
const readers = [...writers, 'reader'];

const range = { name: 'keys.range', fields: encodeQuery('keys.range', keyRange({ limit: 1 })) };
const invitation = {
  name: 'auth.invitation',
  fields: encodeQuery('auth.invitation', { proofHash: '0'.repeat(64) }),
};
const want = encode(claimRequestCodec, {
  id: 'c',
  worker: 'w',
  queues: ['table'],
  max: 1,
  leaseMs: undefined,
});

function put(session: number) {
  const item = {
    sequence: 1,
    idempotency: undefined,
    transaction: singleOperation(putKey('table', 'v')),
  };
  return { commands: [encodeCommand({ type: 'transact', session, ackedBelow: 0, items: [item] })] };
}

type Row = readonly [method: string, allowed: readonly string[], ...requests: object[]];

const listRows = (ownSession: number, writersSession: number): readonly Row[] => [
  ['OpenSession', authenticatedCallers, {}],
  ['PutEntries', writers, put(ownSession)],
  ['PutEntries', ['writer'], put(writersSession)],
  ['AckEntries', authenticatedCallers, { sessionId: ownSession }],
  ['AckEntries', ['writer'], { sessionId: writersSession }],
  ['Query', readers, range],
  ['Query', everyone, invitation],
  ['Queries', readers, { queries: [{ leftMs: timeoutMs, query: range }] }],
  ['Watch', readers, { machine: 'keys', filter: encodeFilter('keys', prefixFilter('table')) }],
  ['Work', writers, { want }, { settle: 'c' }],
  ['TransferLeadership', ['admin', 'server'], {}],
  ['ChangeMembers', ['admin', 'server'], { changes: [{ id: 'n9', remove: true }] }],
  ['Backup', ['admin', 'backup'], {}],
  ['Backup', ['admin', 'backup'], { range: { fromSeq: 1 } }],
  ['BackupLog', ['admin', 'backup'], {}],
  ['RecordBackup', ['admin', 'backup'], {}],
  ['ListMissingEntries', ['admin', 'backup'], {}],
  ['SupplyEntries', ['admin'], { appliedIndex: 0 }],
  ['PrepareSnapshot', ['admin'], {}],
  ['TakeSnapshot', ['admin'], { index: 2 ** 60 }],
  ['CheckArchive', ['admin', 'server'], {}],
  ['DescribeServer', authenticatedCallers, { isBrief: true }],
  ['DescribeServer', ['admin', 'monitor', 'gateway', 'embedded', 'server'], {}],
  ['Authorize', authenticatedCallers, { permission: 'authenticated' }],
  ['Authorize', ['admin'], { permission: 'admin' }],
  ['Authorize', ['admin', 'monitor', 'server'], { permission: 'monitor' }],
  ['Authorize', [...readers, 'server'], { permission: 'services.read' }],
  ['Authorize', ['admin'], { permission: 'services.deploy' }],
  ['Authorize', ['admin'], { permission: 'services.exec' }],
  ['Relay', authenticatedCallers, { to: 'n9' }],
  ['RecordTokenUse', ['server'], {}],
  ['ListRevocations', ['server'], {}],
  ['ServeClient', readers, { Request: 'GET table' }],
  ['ServeClient', writers, { Request: 'SET table v' }],
  ['ServerReflectionInfo', authenticatedCallers, { listServices: '' }],
  ...Object.keys(ServerToServer.service).map((name): Row => [name, [], {}]),
  ['Check', [...everyone, ...badTokens], {}],
];

type Method = MethodDefinition<object, { readonly id?: string; readonly sessionId?: number }>;

function listMethods(): readonly (readonly [string, Method])[] {
  const services = [
    ClientToServer.service,
    ServerToServer.service,
    Raft.service,
  ] as ServiceDefinition[];
  new ReflectionService(reflectionDefinition).addToServer({
    addService: definition => services.push(definition),
  });
  services.push({ Check: health['Check'] as Method });
  return services.flatMap(service => Object.entries(service));
}

/** Returns a function that makes one call and resolves with its first reply or its status. */
function dial({ cluster, configPath, scope }: SecuredServers, access: ClientAccess) {
  const credentials = new ClientCredentials({ path: configPath, ...access });
  const client = new Client(
    toGrpcAddress(cluster.addressOf('n0')),
    ...prepareChannel('n0', credentials),
  );
  scope.teardown(() => {
    client.close();
    credentials.store.close();
  });
  return (method: Method, requests: readonly object[]) => {
    const { path, requestSerialize, responseDeserialize } = method;
    const call = client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      credentials.createMetadata(),
      { deadline: Date.now() + timeoutMs },
    );
    for (const request of requests) call.write({ ...identityWithoutId, ...request });
    if (!method.requestStream) call.end();
    return new Promise<{ readonly sessionId?: number; readonly status?: string }>(resolve => {
      // An empty ID marks a keepalive of the Work stream.
      call.on('data', reply => reply.id === '' || resolve(reply));
      call.on('error', () => undefined);
      call.on('status', ({ code }) => code === status.OK || resolve({ status: status[code] }));
    }).finally(() => call.cancel());
  };
}

async function listCallers(servers: SecuredServers): Promise<Record<string, ClientAccess>> {
  const { adminToken } = servers.cluster.security;
  const identity = { kind: 'server', name: 'n0' } as const;
  const wrongSecret = `${adminToken.slice(0, -43)}${createToken().token.slice(-43)}`;
  servers.tokens.push(wrongSecret);
  return {
    writer: await servers.addUser('writer'),
    reader: await servers.addUser('reader'),
    monitor: await servers.addUser('monitor'),
    backup: await servers.addUser('backup', ['cluster:backup']),
    admin: { token: adminToken },
    gateway: { identity: { kind: 'gateway' } },
    embedded: { identity, isGateway: true },
    server: { identity },
    none: {},
    unknown: createToken(),
    wrongSecret: { token: wrongSecret },
  };
}

async function checkRow(
  send: ReturnType<typeof dial>,
  caller: string,
  [name, allowed, ...requests]: Row,
) {
  // Peer RPCs recognize only server certificates, and then reject these requests for their envelope.
  const isKnown = (
    name in ServerToServer.service ? ['server', 'embedded'] : authenticatedCallers
  ).includes(caller);
  const denial = isKnown ? 'PERMISSION_DENIED' : 'UNAUTHENTICATED';
  for (const [, method] of methods.filter(([other]) => other === name)) {
    const reply = JSON.stringify(await send(method, requests));
    const failure =
      /UNAUTHENTICATED|PERMISSION_DENIED|UNAVAILABLE|UNVERIFIED|UNIMPLEMENTED|DEADLINE|INTERNAL/.exec(
        reply,
      );
    assert.equal(
      failure?.[0],
      allowed.includes(caller) ? undefined : denial,
      `${name} by ${caller}: ${reply}`,
    );
  }
}

const methods = listMethods();

export const rpcTableCases: readonly ServerCase[] = [
  {
    title:
      'every RPC accepts only the roles and certificates permitted to call it, and admin RPCs are audited',
    run: async servers => {
      const names = (rows: readonly (readonly [string, ...unknown[]])[]) =>
        new Set(rows.map(([name]) => name));
      assert.deepEqual(names(listRows(0, 0)), names(methods), 'each RPC needs a row');
      let writersSession: number | undefined;
      for (const [caller, access] of Object.entries(await listCallers(servers))) {
        const send = dial(servers, access);
        const { sessionId = 1 } = await send(ClientToServer.service.OpenSession as Method, [{}]);
        writersSession ??= sessionId;
        for (const row of listRows(sessionId, writersSession)) await checkRow(send, caller, row);
      }
      const { answer } = await servers.admin.query(
        'auth.audit',
        { after: 0, limit: 1000 },
        leaseRead,
        timeoutMs,
      );
      const requests = answer.records.filter(({ action }) => action.startsWith('REQUEST'));
      assert.deepEqual(
        requests.map(({ author, action }) => `${author.split(' (')[0]}: ${action}`),
        [
          'user backup: REQUEST BACKUP',
          'user backup: REQUEST BACKUP LOG',
          'user admin: REQUEST TRANSFER LEADERSHIP TO any voter',
          'user admin: REQUEST MEMBERS remove n9',
          'user admin: REQUEST BACKUP',
          'user admin: REQUEST BACKUP LOG',
          'user admin: REQUEST JOURNAL REPAIR',
          'user admin: REQUEST SNAPSHOT',
          'server n0: REQUEST TRANSFER LEADERSHIP TO any voter',
          'server n0: REQUEST MEMBERS remove n9',
        ],
      );
    },
  },
];
