import { toResultField } from '../../api/custom/call-fields.ts';
import { machinesGroup } from '../../api/routes/machines.ts';
import { runMachineQuery } from '../../requests/custom.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** GET suits a query without input. POST carries the input in its body. */
const queryRoute = (method: 'GET' | 'POST'): Route =>
  route(
    machinesGroup,
    `${method} /v1/machines/{machine}/queries/{query}`,
    async (ctx, { client }, { params, query, body: input, deadlineMs }) => {
      const { body, view } = await runMachineQuery(client, { ...params, input }, query, deadlineMs);
      setReadHeaders(ctx, view);
      ctx.body = body;
    },
  );

/** Routes to call, list and remove custom state machines. */
export const machineRoutes: readonly Route[] = [
  route(machinesGroup, 'GET /v1/machines', async (ctx, { client }, { deadlineMs }) => {
    const leaseRead = { consistency: 'lease' } as const;
    const { answer, view } = await client.query('custom.status', {}, leaseRead, deadlineMs);
    setReadHeaders(ctx, view);
    const machines = answer.machines.map(({ version = null, waiting = null, ...machine }) => ({
      ...machine,
      version,
      waiting,
    }));
    ctx.body = { machines };
  }),

  route(
    machinesGroup,
    'DELETE /v1/machines/{machine}',
    async (ctx, context, { params: { machine }, ...options }) => {
      const removal = { op: 'custom.remove', machine } as const;
      const { index, leader } = await runOperation(ctx, context, removal, options);
      ctx.body = { machine, removed: true, index, leader };
    },
  ),

  route(
    machinesGroup,
    'POST /v1/machines/{machine}/commands/{command}',
    async (ctx, context, { params, query: { minVersion }, body: input, ...options }) => {
      const call = { op: 'custom.call', ...params, input, minVersion } as const;
      const { answer, index, leader } = await runOperation(ctx, context, call, options);
      ctx.body = { ...toResultField(answer.result), index, leader };
    },
  ),
  queryRoute('GET'),
  queryRoute('POST'),
];
