import { z } from 'zod';
import type { RouteDefinition, RouteGroup } from './definition.ts';

const control = (id: string, summary: string, ...errors: 'lastServer'[]) =>
  ({
    id,
    summary,
    permission: 'cluster:admin',
    params: z.strictObject({ server: z.string() }),
    responses: ({ faults }) => ({ 200: faults }),
    errors: ['nodeNotFound', ...errors],
  }) satisfies RouteDefinition;

const changeLink = (id: string, summary: string) => ({
  ...control(id, summary),
  params: z.strictObject({ from: z.string(), to: z.string() }),
});

export const faultsGroup = {
  tag: 'Faults',
  description: 'Fault injection. Only the gateway of `gossip-raft dev` has these routes.',
  inputs: {
    server: 'The name of the server.',
    from: 'The server at one end of the link.',
    to: 'The server at the other end.',
  },
  routes: {
    'GET /v1/dev/faults': {
      id: 'getFaults',
      summary: 'Get process states and cut links',
      permission: 'cluster:monitor',
      responses: ({ faults }) => ({ 200: faults }),
    },
    'POST /v1/dev/faults/servers/{server}/kill': control(
      'killServer',
      'Kill a server',
      'lastServer',
    ),
    'POST /v1/dev/faults/servers/{server}/pause': control(
      'pauseServer',
      'Pause a server',
      'lastServer',
    ),
    'POST /v1/dev/faults/servers/{server}/resume': control('resumeServer', 'Resume a server'),
    'POST /v1/dev/faults/servers/{server}/restart': control('restartServer', 'Restart a server'),
    'PUT /v1/dev/faults/cuts/{from}/{to}': changeLink('cutLink', 'Drop the messages on a link'),
    'DELETE /v1/dev/faults/cuts/{from}/{to}': changeLink('healLink', 'Heal a link'),
  },
} satisfies RouteGroup;
