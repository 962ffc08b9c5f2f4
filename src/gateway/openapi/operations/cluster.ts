import { z } from 'zod';
import { diagnosticsSchema } from '../../../api/cluster/diagnostics-body.ts';
import { endpointsSchema } from '../../../api/cluster/endpoints-body.ts';
import type { OperationGroup } from '../operation.ts';
import { clusterStatus, fact, health, survives } from './cluster-status.ts';
import { flag, integer, json, text, texts } from './fields.ts';

const accepted = json(
  'A majority knows the change, which continues in the background.',
  z.object({ member: text, accepted: flag, progress: text }),
);

export const cluster: OperationGroup = {
  tag: 'Cluster',
  description: 'Status, membership and monitoring.',
  inputs: { id: 'The name of the server.', address: 'The `host:port` of the server.' },
  operations: {
    'GET /v1/cluster': {
      id: 'getCluster',
      summary: 'Get health, members, connected clients and pending changes',
      inputs: {
        details: 'Add recent leaders, and the links, totals and latencies of each member.',
      },
      responses: { 200: clusterStatus },
    },
    'GET /v1/diagnostics': {
      id: 'getDiagnostics',
      summary: 'Probe the cluster, and get each problem with its cause and remedy',
      responses: { 200: diagnosticsSchema },
    },
    'GET /v1/endpoints': {
      id: 'getEndpoints',
      summary: 'Get what a client needs to connect to the servers',
      responses: { 200: endpointsSchema },
    },
    'GET /v1/gossip': {
      id: 'getGossip',
      summary: "Get a server's gossip map",
      inputs: { server: 'The name of the server. The request fails without it.' },
      responses: {
        200: z.object({
          server: text,
          leader: text.nullable(),
          connected_peers: texts,
          facts: z.array(fact),
        }),
      },
      errors: ['unknownServer'],
    },
    'POST /v1/leader/transfer': {
      id: 'transferLeadership',
      summary: 'Transfer leadership',
      inputs: { to: 'The new leader. By default, the leader chooses.' },
      responses: { 200: z.object({ leader: text, took_ms: integer }) },
      errors: ['unknownServer', 'cannotTransfer'],
    },
    'POST /v1/snapshots': {
      id: 'takeSnapshots',
      summary: 'Take a snapshot on every server, and optionally erase deleted data',
      inputs: { erase: 'Also remove the key history and every other copy of deleted data.' },
      responses: {
        200: z.object({
          index: integer.describe('Every snapshot includes the log up to this index.'),
          erased: z.boolean(),
          servers: z.array(
            z.object({ id: text, took_ms: integer, deleted_directories: z.array(text) }),
          ),
        }),
      },
      errors: ['outcomeUnknown', 'level'],
    },
    'PUT /v1/members/{id}': {
      id: 'putMember',
      summary: 'Add a member, change its address, or promote or demote it',
      inputs: {
        address: 'The `host:port` of the server. Optional when promoting or demoting a member.',
        voter:
          'Whether the member votes. By default, a member keeps its role, and a new server ' +
          'votes unless the configuration file lists it as a non-voter.',
      },
      responses: { 202: accepted },
      errors: ['unknownServer', 'unsafeChange'],
    },
    'DELETE /v1/members/{id}': {
      id: 'removeMember',
      summary: 'Remove a member',
      responses: { 202: accepted },
      errors: ['unknownServer', 'unsafeChange', 'stillNeeded'],
    },
    'POST /v1/members/{id}/replace': {
      id: 'replaceMember',
      summary: "Replace a member's data directory, or the member itself",
      inputs: {
        with: 'The name of the replacement server. Omit it to replace the data directory.',
        force: 'Abandon the data directory even if the member still runs with it.',
      },
      responses: { 202: accepted },
      errors: ['unknownServer', 'unsafeChange', 'stillThere', 'alreadyMember'],
    },
    'GET /livez': {
      id: 'checkLiveness',
      summary: 'Check that the gateway is running',
      responses: { 200: z.object({ status: z.literal('alive') }) },
    },
    'GET /readyz': {
      id: 'checkReadiness',
      summary: 'Check that the cluster serves requests',
      responses: {
        200: z.object({ status: z.literal('ready'), health, reason: text, survives, leader: text }),
      },
      errors: ['noLeader', 'level', 'notMember'],
    },
    'GET /metrics': {
      id: 'getMetrics',
      summary: 'Get metrics in the Prometheus format',
      responses: { 200: { content: { 'text/plain': text } } },
    },
    'GET /hello': {
      id: 'hello',
      summary: 'Get the responding server and the leader',
      responses: { 200: z.object({ msg: text, server: text.nullable(), leader: text.nullable() }) },
    },
    'GET /openapi.json': {
      id: 'getOpenApiDocument',
      summary: 'Get this document',
      responses: { 200: z.looseObject({ openapi: text }) },
    },
  },
};
