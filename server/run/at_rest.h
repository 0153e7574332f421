/* Memory that a node at rest does without. */
#ifndef SERVER_RUN_AT_REST_H
#define SERVER_RUN_AT_REST_H

/* Gives back free memory, and unmaps the libraries and the program's constants and relocations.
 * Most of those pages were needed only at the start, and the others return as they are used. Any
 * thread may call it. It takes about 0.1 ms. */
void at_rest_give_back(void);

#endif
