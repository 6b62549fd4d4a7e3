/** The scenarios on the default queue, through each client. */
import { testOnSidecars } from "./on-sidecars.ts";

testOnSidecars({ durability: "Replicated", lacks: ["sql"] });
