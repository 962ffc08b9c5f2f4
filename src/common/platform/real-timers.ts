/**
 * The timer functions as they were when the SDK was loaded. An application's tests may install fake
 * timers later, which must neither end nor stall a request to a real cluster.
 */
export const realTimers = {
  setTimeout,
  clearTimeout,
  setImmediate,
  setInterval,
  clearInterval,
  nextTick: process.nextTick,
};
