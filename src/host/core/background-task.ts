import type { HostContext } from './host-context.ts';
import { whenServed } from './upgrading.ts';

export type BackgroundTask = { start(): void; stop(): Promise<void> | void };

export async function stopTasks(tasks: readonly Pick<BackgroundTask, 'stop'>[]): Promise<void> {
  await Promise.all(tasks.map(async task => await task.stop()));
}

/** Combines the tasks into one, which starts them in order once the state is served. */
export function startWhenServed(
  context: Pick<HostContext, 'applyLoop' | 'requests'>,
  tasks: readonly BackgroundTask[],
): BackgroundTask {
  let cancel: (() => void) | undefined;
  return {
    start() {
      cancel = whenServed(context, () => {
        for (const task of tasks) task.start();
      });
    },
    stop() {
      cancel?.();
      return stopTasks(tasks);
    },
  };
}
