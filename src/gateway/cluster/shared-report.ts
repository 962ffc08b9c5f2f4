import { shareRuns } from '../../common/platform/share-runs.ts';
import type { RouteContext } from '../http/context.ts';

type Report<Result, Context> = (context: Context) => Promise<Result>;

/**
 * Lets a gateway's concurrent requests share a report that asks every server. It is made with the
 * credentials of one of them, so the route must have checked that each caller may see all of it.
 */
export function shareReport<Result, Context extends RouteContext = RouteContext>(
  runsMax: number,
  create: Report<Result, Context>,
): Report<Result, Context> {
  const reportsByGateway = new WeakMap<RouteContext['gatewayClient'], Report<Result, Context>>();
  return context => {
    const report = reportsByGateway.get(context.gatewayClient) ?? shareRuns(runsMax, create);
    reportsByGateway.set(context.gatewayClient, report);
    return report(context);
  };
}

/** A frozen server delays each report by a second, and a few probes must not wait for each other. */
export const statusRunsMax = 4;
