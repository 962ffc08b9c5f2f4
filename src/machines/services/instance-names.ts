/* Generates readable instance names. The word lists affect replicated state and must not change. */

const adjectives =
  'able aged airy bold brave brief bright brisk broad calm clear clever cosy crisp curly dapper ' +
  'dear deep early eager easy fair fancy fast fine firm fond frank free fresh gentle glad golden ' +
  'good grand great happy hardy honest jolly keen kind large late light lively long loud loyal ' +
  'lucky merry mild misty modest neat nimble noble patient plain polite proud quick quiet rapid ' +
  'rare ready rich ripe rosy round royal safe sharp shiny silent simple sleek smart smooth snug ' +
  'soft solid spry steady still strong sunny sure sweet swift tall tidy tiny trim true vast warm ' +
  'wide wild wise witty young zesty';
const nouns =
  'acorn anchor apple arrow badger beacon beaver birch bridge brook candle canoe castle cedar ' +
  'cherry cliff cloud clover comet copper coral cricket daisy delta dune eagle ember falcon fern ' +
  'finch fjord forest fossil garden geyser glacier grove harbour hazel hedge heron hill island ' +
  'ivy juniper kettle lagoon lantern lark laurel lemon lilac lynx maple marble marten meadow ' +
  'mill mint moss oak olive onyx orchard otter owl pebble pepper pine plum pond poplar prairie ' +
  'quarry quartz raven reef ridge river robin saddle sail sparrow spruce squirrel stone summit ' +
  'swan thistle tiger tulip valley violet walnut willow wren';
const wordLists = { adjectives: adjectives.split(' '), nouns: nouns.split(' ') };

/** Derives an unused name deterministically from a number. */
export function generateInstanceName(seed: number, isTaken: (name: string) => boolean): string {
  for (let counter = seed; ; counter += 1) {
    const adjective = wordLists.adjectives[counter % wordLists.adjectives.length];
    const noun = wordLists.nouns[(counter * 7) % wordLists.nouns.length];
    const suffixDigit = Math.floor(counter / wordLists.adjectives.length) % 10;
    // After 1000 collisions, use the full counter as the suffix to guarantee a free name.
    const suffix = counter - seed < 1000 ? suffixDigit : counter;
    const name = `${adjective}-${noun}-${suffix}`;
    if (!isTaken(name)) return name;
  }
}
