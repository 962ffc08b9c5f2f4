import type { BufferHolder, BufferStage } from '../../common/memory/buffer-holder.ts';
import { getBufferBudget } from '../../common/memory/process-budget.ts';
import { describeCaller } from './access.ts';
import type { Exchange } from './exchange.ts';

/**
 * Opens a holder in the buffer budget that lasts until the response closes. By default, an eviction
 * closes the connection.
 */
export function holdForRequest(
  ctx: Exchange,
  stage: BufferStage,
  evict: () => void = () => ctx.res.destroy(),
): BufferHolder {
  const { req, res, state } = ctx;
  const describe = () => ({
    caller: describeCaller(ctx),
    request: `${ctx.method} ${state.routeName}`,
  });
  const holder = getBufferBudget().open({ connection: req.socket, describe, evict }, stage);
  if (res.closed) holder.close();
  else res.once('close', () => holder.close());
  return holder;
}
