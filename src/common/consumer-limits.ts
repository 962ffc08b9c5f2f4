/** The stored part of a handler's error, in UTF-16 code units. */
export const consumerErrorMaxLength = 300;
/** The number of consumers in one request that waits for work. */
export const awaitedConsumersMax = 256;
export const consumerWaitMaxMs = 30_000;
/** Counting reads the entries, so a lag above this is only an upper bound. */
export const exactLagMax = 100;
/** A trim stops waiting for consumers this long before its deadline, so that its caller learns why. */
export const trimReserveMs = 500;
