/* Conversions between units of time. */

export const nanosecondsPerMs = 1e6;
export const msPerSecond = 1000;
export const secondsPerMinute = 60;
export const hourMs = 60 * secondsPerMinute * msPerSecond;
export const dayMs = 24 * hourMs;
