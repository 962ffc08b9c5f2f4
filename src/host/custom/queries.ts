import { customState, isActive } from '../../machines/custom/state.ts';
import { executeQuery } from '../../machines/runtime/query.ts';
import type { HostContext } from '../core/host-context.ts';
import type { QueryHandlers } from '../core/query-handlers.ts';
import { BusyError, RejectedError, UndecidedError } from '../core/rejection.ts';
import type { CodeRunner } from './code-runner.ts';
import type { CustomMachineManager } from './custom-machines.ts';

export const createMachineQueries = (
  { applyLoop }: HostContext,
  machines: CustomMachineManager,
  runner: CodeRunner,
): QueryHandlers => ({
  'custom.status': {
    start() {
      const status = machines.describeMachines();
      return () => status;
    },
  },
  'custom.read': {
    // The query may run later, because the machine's state is immutable.
    start(query, { view, waitMaxMs }) {
      const { detail, isTransient } = machines.checkQuery(query) ?? {};
      if (detail !== undefined)
        throw isTransient
          ? new UndecidedError(detail)
          : new RejectedError({ reason: 'level', detail });
      const { states } = applyLoop.state;
      const record = customState(states).records.get(query.machine);
      if (!isActive(record) || record.version < (query.minVersion ?? 0)) {
        // The query fails before it reaches user code.
        return () => executeQuery(states, 'custom.read', query, view);
      }
      const call = { ...query, context: { nowMs: view.nowMs, wallMs: view.wallMs } };
      return async () => {
        const answer = await runner.queries.run(call, record, waitMaxMs);
        if (answer === undefined)
          throw new BusyError('slow state machine code keeps this server busy');
        return { result: answer.result, failure: answer.failure };
      };
    },
  },
});
