import { z } from 'zod';

/** The response of `GET /v1/endpoints`: what a client needs to connect to the servers. */
export const endpointsSchema = z.object({
  cluster: z.string().describe('The cluster name.'),
  cluster_id: z.string().nullable().describe('Null until the gateway has reached a member.'),
  servers: z.array(
    z.object({
      id: z.string(),
      address: z.string().describe('gRPC HOST:PORT.'),
      voter: z.boolean().optional().describe('False for a non-voter, and otherwise omitted.'),
    }),
  ),
  election_timeout_ms: z.number(),
  // Without this field, the CLI of 0.10.0 refuses to send its service commands over HTTP.
  api_level: z.number().describe('Always 1.'),
  ca: z.string().nullable().describe("The cluster's CAs in PEM format. Null if security is off."),
  workloads: z
    .looseObject({})
    .nullable()
    .describe('The settings that deployments are checked against. Needs `services:deploy`.'),
});

export type EndpointsBody = z.infer<typeof endpointsSchema>;
