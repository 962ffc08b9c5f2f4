/* Generates readable instance names. The word lists affect replicated state and must not change. */

const qualities =
  'able aged airy bold brave brief bright brisk broad calm clear clever cosy crisp curly dapper ' +
  'dear deep early eager easy fair fancy fast fine firm fond frank free fresh gentle glad golden ' +
  'good grand great happy hardy honest jolly keen kind large late light lively long loud loyal ' +
  'lucky merry mild misty modest neat nimble noble patient plain polite proud quick quiet rapid ' +
  'rare ready rich ripe rosy round royal safe sharp shiny silent simple sleek smart smooth snug ' +
  'soft solid spry steady still strong sunny sure sweet swift tall tidy tiny trim true vast warm ' +
  'wide wild wise witty young zesty';
const things =
  'acorn anchor apple arrow badger beacon beaver birch bridge brook candle canoe castle cedar ' +
  'cherry cliff cloud clover comet copper coral cricket daisy delta dune eagle ember falcon fern ' +
  'finch fjord forest fossil garden geyser glacier grove harbour hazel hedge heron hill island ' +
  'ivy juniper kettle lagoon lantern lark laurel lemon lilac lynx maple marble marten meadow ' +
  'mill mint moss oak olive onyx orchard otter owl pebble pepper pine plum pond poplar prairie ' +
  'quarry quartz raven reef ridge river robin saddle sail sparrow spruce squirrel stone summit ' +
  'swan thistle tiger tulip valley violet walnut willow wren';
const words = { qualities: qualities.split(' '), things: things.split(' ') };

/** Derives an unused name deterministically from a number. */
export function nameFor(number: number, isTaken: (name: string) => boolean): string {
  for (let turn = number; ; turn += 1) {
    const quality = words.qualities[turn % words.qualities.length];
    const thing = words.things[(turn * 7) % words.things.length];
    const digits = Math.floor(turn / words.qualities.length) % 10;
    // After 1000 collisions, use the full counter as the suffix to guarantee a free name.
    const end = turn - number < 1000 ? digits : turn;
    const name = `${quality}-${thing}-${end}`;
    if (!isTaken(name)) return name;
  }
}
