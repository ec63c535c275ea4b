apiVersion: v2
name: postoffice
description: Stores messages safely and delivers them to their targets
version: 1.5.0
appVersion: 1.5.0
