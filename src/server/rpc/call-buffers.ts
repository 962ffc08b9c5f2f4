import type { BufferHolder, BufferStage } from '../../common/memory/buffer-holder.ts';
import { getBufferBudget } from '../../common/memory/process-budget.ts';
import { findCallStream } from '../../transport/grpc/stream-buffers.ts';
import { type RpcCall, RpcCaller } from '../access/rpc-caller.ts';

type Call = RpcCall & { readonly cancelled: boolean; on(event: string, run: () => void): unknown };

/** A client in this process reads without delay, so it is never evicted. */
const localStream = { connection: {}, evict: () => undefined };

/** The holders of one gRPC call in the buffer budget. They are closed when the call ends. */
export class CallBuffers {
  readonly #call: Call;
  readonly #method: string;
  readonly #holders = new Set<BufferHolder>();

  constructor(call: Call, method: string) {
    this.#call = call;
    this.#method = method;
    for (const event of ['cancelled', 'close']) call.on(event, () => this.releaseAll());
  }

  /** `caller` and `request` name a request that a gateway has forwarded on the call. */
  open(stage: BufferStage, caller?: RpcCaller, request = this.#method): BufferHolder {
    const call = this.#call;
    const describe = () => ({ caller: (caller ?? new RpcCaller(call)).describe(), request });
    const owner = { ...(findCallStream(call) ?? localStream), describe };
    const holder = getBufferBudget().open(owner, stage);
    if (call.cancelled) holder.close();
    else this.#holders.add(holder);
    return holder;
  }

  release(holder: BufferHolder): void {
    this.#holders.delete(holder);
    holder.close();
  }

  releaseAll(): void {
    for (const holder of this.#holders) this.release(holder);
  }
}
