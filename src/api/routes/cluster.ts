import { z } from 'zod';
import { findAddressError } from '../../common/addresses.ts';
import { backupKinds } from '../../common/backup-kinds.ts';
import { invalidServerNameMessage, serverNamePattern } from '../../common/server-name.ts';
import { counterMax, type NodeId } from '../../common/types.ts';
import { diagnosticsSchema } from '../cluster/diagnostics-body.ts';
import { endpointsSchema } from '../cluster/endpoints-body.ts';
import { booleanParam, integerParam } from '../core/fields.ts';
import { jsonBody } from '../core/request-body.ts';
import { bytes, integer, text, texts } from '../schemas/fields.ts';
import type { RouteGroup } from './definition.ts';

const serverNameSchema = z
  .string()
  .regex(serverNamePattern, { error: invalidServerNameMessage })
  .transform(id => id as NodeId);
const memberParamsSchema = z.strictObject({ id: serverNameSchema });

const membersRetryHint = 'Check "changes" in GET /v1/cluster. The request is safe to retry.';

const addressExpectation = 'expected an address like "localhost:50054"';
const addressSchema = z.string({ error: addressExpectation }).superRefine((address, context) => {
  const problem = findAddressError(address);
  if (problem !== undefined) context.addIssue({ code: 'custom', message: problem });
});
const memberSchema = z
  .strictObject({
    address: addressSchema.optional(),
    voter: z.boolean({ error: 'expected true or false' }).optional(),
    /** Adds the server even if its memory budget is below the cluster's usage. */
    force: z.boolean({ error: 'expected true or false' }).optional(),
  })
  .superRefine(({ address, voter }, context) => {
    if (address !== undefined || voter !== undefined) return;
    context.addIssue({ code: 'custom', path: ['address'], message: addressExpectation });
  });

const replaceSchema = z
  .strictObject({
    with: serverNameSchema.optional(),
    address: addressSchema.optional(),
    /** Replaces the member even if it is still running or needed, or its replacement is too small. */
    force: z.boolean().default(false),
  })
  .superRefine(({ with: other, address }, context) => {
    if (address === undefined || other !== undefined) return;
    const message = 'but "with" is missing: set it to the name of the replacement server';
    context.addIssue({ code: 'custom', path: ['address'], message });
  });

const snapshotSchema = z.strictObject({ erase: z.boolean().optional() });

const backupRecordSchema = z.strictObject({
  kind: z.enum(backupKinds).optional(),
  maxAgeMs: z.int({ error: 'expected a number of milliseconds' }).min(0).max(counterMax).optional(),
});

const transferSchema = z.strictObject({
  to: z.string({ error: 'expected the name of a server' }).optional(),
});

export const clusterGroup = {
  tag: 'Cluster',
  description: 'Status, membership and monitoring.',
  inputs: { id: 'The name of the server.', address: 'The `host:port` of the server.' },
  routes: {
    'GET /v1/cluster': {
      id: 'getCluster',
      summary: 'Get health, members, connected clients and pending changes',
      isEssential: true,
      permission: 'cluster:monitor',
      query: z.strictObject({ details: booleanParam().default(false) }),
      inputs: {
        details: 'Add recent leaders, and the links, totals and latencies of each member.',
      },
      responses: ({ clusterStatus }) => ({ 200: clusterStatus }),
    },
    'GET /v1/diagnostics': {
      id: 'getDiagnostics',
      summary: 'Probe the cluster, and get each problem with its cause and remedy',
      isEssential: true,
      permission: 'cluster:monitor',
      responses: () => ({ 200: diagnosticsSchema }),
    },
    'GET /v1/endpoints': {
      id: 'getEndpoints',
      summary: 'Get what a client needs to connect to the servers',
      isEssential: true,
      permission: 'authenticated',
      responses: () => ({ 200: endpointsSchema }),
    },
    'GET /v1/gossip': {
      id: 'getGossip',
      summary: "Get a server's gossip map",
      isEssential: true,
      permission: 'cluster:monitor',
      query: z.strictObject({ server: z.string().optional() }),
      inputs: { server: 'The name of the server. The request fails without it.' },
      responses: ({ fact }) => ({
        200: z.object({
          server: text,
          leader: text.nullable(),
          connected_peers: texts,
          facts: z.array(fact),
        }),
      }),
      errors: ['unknownServer'],
    },
    'POST /v1/leader/transfer': {
      id: 'transferLeadership',
      summary: 'Transfer leadership',
      isEssential: true,
      permission: 'cluster:admin',
      body: jsonBody(transferSchema, '{"to":"n2"}', { isOptional: true }),
      retryHint: 'Check the current leader with GET /v1/cluster.',
      inputs: { to: 'The new leader. By default, the leader chooses.' },
      responses: () => ({ 200: z.object({ leader: text, took_ms: integer }) }),
      errors: ['unknownServer', 'cannotTransfer'],
    },
    'POST /v1/snapshots': {
      id: 'takeSnapshots',
      summary: 'Take a snapshot on every server, and optionally erase deleted data',
      isEssential: true,
      permission: 'cluster:admin',
      body: jsonBody(snapshotSchema, '{"erase":true}', { isOptional: true }),
      retryHint: 'The request is safe to repeat.',
      inputs: { erase: 'Also remove the key history and every other copy of deleted data.' },
      responses: () => ({
        200: z.object({
          index: integer.describe('Every snapshot includes the log up to this index.'),
          erased: z.boolean(),
          servers: z.array(
            z.object({ id: text, took_ms: integer, deleted_directories: z.array(text) }),
          ),
        }),
      }),
      errors: ['outcomeUnknown', 'level'],
    },
    'GET /v1/backup': {
      id: 'getBackup',
      summary: 'Download a backup',
      description:
        'The body is a file for `gossip-raft restore`. If the backup fails after the response ' +
        'has begun, the gateway closes the connection before the end of the body.',
      permission: 'cluster:backup',
      query: z.strictObject({
        from: integerParam({ min: 1, max: counterMax }).optional(),
        allowJournalLoss: booleanParam().optional(),
      }),
      inputs: {
        from: 'Omit the journal before this entry, which a continuous backup already has. Implies `allowJournalLoss`.',
        allowJournalLoss:
          'Mark the journal entries that no server can read as missing, instead of failing.',
      },
      responses: () => ({ 200: { content: { 'application/octet-stream': bytes } } }),
      errors: ['unreadable'],
    },
    'GET /v1/backup/log': {
      id: 'getBackupLog',
      summary: 'Read committed log entries for a continuous backup',
      description: 'The body is meant for `gossip-raft backup`. Waits up to 1 s for a new entry.',
      permission: 'cluster:backup',
      query: z.strictObject({ after: integerParam({ min: 0, max: counterMax }).optional() }),
      inputs: { after: 'The last log index that the caller has. Without it, no entries are sent.' },
      responses: () => ({ 200: { content: { 'application/octet-stream': bytes } } }),
      errors: ['level'],
    },
    'POST /v1/backup/record': {
      id: 'recordBackup',
      summary: 'Record that a backup has been stored, which resets the backup age',
      permission: 'cluster:backup',
      body: jsonBody(backupRecordSchema, '{"maxAgeMs":93600000}', { isOptional: true }),
      retryHint: 'The request is safe to repeat.',
      inputs: {
        kind: 'Each kind has its own age and limit. The backups without one share another.',
        maxAgeMs:
          'The age at which the backup is overdue, or 0 for never. Defaults to the last setting.',
      },
      responses: () => ({ 200: z.object({ recorded: z.literal(true) }) }),
      errors: ['outcomeUnknown'],
    },
    'PUT /v1/members/{id}': {
      id: 'putMember',
      summary: 'Add a member, change its address, or promote or demote it',
      permission: 'cluster:admin',
      params: memberParamsSchema,
      retryHint: membersRetryHint,
      body: jsonBody(memberSchema, '{"address":"localhost:50054"}'),
      inputs: {
        address: 'The `host:port` of the server. Optional when promoting or demoting a member.',
        voter:
          'Whether the member votes. By default, a member keeps its role, and a new server ' +
          'votes unless the configuration file lists it as a non-voter.',
      },
      responses: ({ accepted }) => ({ 202: accepted }),
      errors: ['unknownServer', 'unsafeChange'],
    },
    'DELETE /v1/members/{id}': {
      id: 'removeMember',
      summary: 'Remove a member',
      permission: 'cluster:admin',
      params: memberParamsSchema,
      retryHint: membersRetryHint,
      query: z.strictObject({ force: booleanParam().optional() }),
      inputs: { force: 'Remove the member even if it may have the only copy of journal entries.' },
      responses: ({ accepted }) => ({ 202: accepted }),
      errors: ['unknownServer', 'unsafeChange', 'stillNeeded', 'verifying'],
    },
    'POST /v1/members/{id}/replace': {
      id: 'replaceMember',
      summary: "Replace a member's data directory, or the member itself",
      isEssential: true,
      permission: 'cluster:admin',
      params: memberParamsSchema,
      retryHint: membersRetryHint,
      body: jsonBody(replaceSchema, '{"with":"n4","address":"localhost:50055"}', {
        isOptional: true,
      }),
      inputs: {
        with: 'The name of the replacement server. Omit it to replace the data directory.',
        force:
          'Abandon the data directory even if the member still runs with it, or it may have the only copy of journal entries.',
      },
      responses: ({ accepted }) => ({ 202: accepted }),
      errors: ['unknownServer', 'unsafeChange', 'stillThere', 'alreadyMember', 'verifying'],
    },
    'GET /livez': {
      id: 'checkLiveness',
      summary: 'Check that the gateway is running',
      isEssential: true,
      permission: 'public',
      responses: () => ({ 200: z.object({ status: z.literal('alive') }) }),
      responseHeaders: ['X-Raft-Gateway'],
    },
    'GET /readyz': {
      id: 'checkReadiness',
      summary: 'Check that the gateway can serve requests',
      isEssential: true,
      permission: 'public',
      responses: ({ health, survives }) => ({
        200: z.object({ status: z.literal('ready'), health, reason: text, survives, leader: text }),
      }),
      errors: ['noLeader', 'level', 'notMember', 'replaying'],
    },
    'GET /metrics': {
      id: 'getMetrics',
      summary: 'Get metrics in the Prometheus format',
      isEssential: true,
      permission: 'cluster:monitor',
      responses: () => ({ 200: { content: { 'text/plain': text } } }),
    },
    'GET /hello': {
      id: 'hello',
      summary: 'Get the responding server and the leader',
      permission: 'authenticated',
      responses: () => ({
        200: z.object({ msg: text, server: text.nullable(), leader: text.nullable() }),
      }),
    },
    'GET /openapi.json': {
      id: 'getOpenApiDocument',
      summary: 'Get this document',
      permission: 'authenticated',
      responses: () => ({ 200: z.looseObject({ openapi: text }) }),
    },
  },
} satisfies RouteGroup;
