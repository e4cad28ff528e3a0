package chat.rove

/** What the user can change so that the call succeeds, if there is such a thing. */
val RoveException.obstacle: Obstacle?
    get() = obstacleOf(this)

/** The reason why the call did not reach the server, if it is known. */
val RoveException.outage: Outage?
    get() = outageOf(this)
