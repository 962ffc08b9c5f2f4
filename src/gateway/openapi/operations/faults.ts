import { z } from 'zod';
import type { OperationDescription, OperationGroup } from '../operation.ts';
import { text, texts } from './fields.ts';

const responses = {
  200: z.object({
    servers: z.array(
      z.object({ id: text, state: z.enum(['running', 'starting', 'paused', 'stopped']) }),
    ),
    cuts: z.array(texts).describe('The two servers of each link that is cut.'),
  }),
};

const inject = (id: string, summary: string): OperationDescription => ({
  id,
  summary,
  responses,
  errors: ['nodeNotFound'],
});
const stop = (id: string, summary: string): OperationDescription => ({
  ...inject(id, summary),
  errors: ['nodeNotFound', 'lastServer'],
});

export const faults: OperationGroup = {
  tag: 'Faults',
  description: 'Fault injection. Only the gateway of `gossip-raft dev` has these routes.',
  inputs: {
    server: 'The name of the server.',
    from: 'The server at one end of the link.',
    to: 'The server at the other end.',
  },
  operations: {
    'GET /v1/dev/faults': {
      id: 'getFaults',
      summary: 'Get process states and cut links',
      responses,
    },
    'POST /v1/dev/faults/servers/{server}/kill': stop('killServer', 'Kill a server'),
    'POST /v1/dev/faults/servers/{server}/pause': stop('pauseServer', 'Pause a server'),
    'POST /v1/dev/faults/servers/{server}/resume': inject('resumeServer', 'Resume a server'),
    'POST /v1/dev/faults/servers/{server}/restart': inject('restartServer', 'Restart a server'),
    'PUT /v1/dev/faults/cuts/{from}/{to}': inject('cutLink', 'Drop the messages on a link'),
    'DELETE /v1/dev/faults/cuts/{from}/{to}': inject('healLink', 'Heal a link'),
  },
};
