/* Process 1 of a pod's sandbox. It holds the pod's namespaces until it is told to end. */
#include <signal.h>
#include <unistd.h>

static void end(int number) { _exit(0); }

int main(void) {
  signal(SIGINT, end);
  signal(SIGTERM, end);
  /* The kernel then reaps the orphans of a pod that shares its process namespace. */
  signal(SIGCHLD, SIG_IGN);
  for (;;) pause();
}
