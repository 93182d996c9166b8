services:
  app:
    # Two copies of the project share a Docker, and a pull by one must not move the other's tag.
    image: ${REGISTRY:?}/${COMPOSE_PROJECT_NAME}
    command: sh -c 'trap exit TERM; echo "serving $$(cat /version)"; sleep 1d & wait'
    depends_on: [db]
